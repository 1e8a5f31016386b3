import type { ValueEncoding } from './value-encoding.ts'

type Primitive = string | number | boolean | bigint | null | undefined | void
type PlainData = Primitive | readonly PlainData[] | { readonly [key: string]: PlainData }
type Method = (...args: never[]) => unknown

/**
 * The type of an input or a result after its journey. A value with `toJSON` arrives in that form, so a `Date` arrives as a
 * string unless the encoding is `rich`. An instance of a class arrives without its methods.
 */
export type Received<T, Encoding extends ValueEncoding = 'json'> = unknown extends T
  ? T
  : T extends PlainData
    ? T
    : Encoding extends 'rich'
      ? ReceivedRich<T>
      : ReceivedObject<T, 'json'>

type ReceivedRich<T> = T extends Date | ArrayBuffer | ArrayBufferView
  ? T
  : T extends ReadonlyMap<infer Key, infer Value>
    ? Map<Received<Key, 'rich'>, Received<Value, 'rich'>>
    : T extends ReadonlySet<infer Item>
      ? Set<Received<Item, 'rich'>>
      : ReceivedObject<T, 'rich'>

type ReceivedObject<T, Encoding extends ValueEncoding> = T extends { toJSON(...args: never[]): infer Form }
  ? Received<Form, Encoding>
  : T extends readonly (infer Item)[]
    ? Item[] extends T
      ? Received<Item, Encoding>[]
      : { [Index in keyof T]: Received<T[Index], Encoding> }
    : {
        [Key in keyof T as T[Key] extends Method ? (unknown extends T[Key] ? Key : never) : Key]: Received<
          T[Key],
          Encoding
        >
      }
