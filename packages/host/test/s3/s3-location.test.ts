import { UsageError } from '@conclave/core'
import { expect, test } from 'vitest'
import { configOf } from '../../src/s3/s3-client.ts'
import { parseS3Location } from '../../src/s3/s3-location.ts'

test.for([
  ['s3://shop', { bucket: 'shop', prefix: '', endpoint: undefined, region: undefined, allowHttp: false }],
  ['s3://shop/', { prefix: '' }],
  ['s3://shop.example/a/env=b/', { bucket: 'shop.example', prefix: 'a/env=b/' }],
  [`s3://shop/${'a'.repeat(512)}`, { prefix: `${'a'.repeat(512)}/` }],
  ['s3://shop?region=eu-west-1', { prefix: '', region: 'eu-west-1' }],
  ['s3://shop/a?endpoint=https://s3.example.com:9000/', { endpoint: 'https://s3.example.com:9000' }],
  ['s3://shop/a?endpoint=https%3A%2F%2Fs3.example.com', { endpoint: 'https://s3.example.com' }],
  ['s3://shop/a?endpoint=http://127.0.0.1:9000', { endpoint: 'http://127.0.0.1:9000' }],
  ['s3://shop/a?endpoint=http://localhost:9000', { endpoint: 'http://localhost:9000' }],
  ['s3://shop/a?endpoint=http://[::1]:9000', { endpoint: 'http://[::1]:9000' }],
  ['s3://shop/a?endpoint=http://s3.example.com&allowHttp=true', { endpoint: 'http://s3.example.com' }],
] as const)('S3 location - reads %s', ([url, expected]) => {
  expect(parseS3Location(url)).toMatchObject(expected)
})

test.for([
  ['s3://', 'names no bucket'],
  ['s3:shop', 'names no bucket'],
  ['s3://ab', 'names no bucket'],
  ['s3://shop:9000/a', 'names no bucket'],
  ['s3://shop//a', 'the prefix'],
  ['s3://shop/a/../b', 'the prefix'],
  ['s3://shop/a b', 'the prefix'],
  [`s3://shop/${'a'.repeat(513)}`, 'at most 512'],
  ['s3://shop/a?endpiont=https://s3.example.com', 'unknown parameter: use endpoint, region'],
  ['s3://shop/a?region=a&region=b', 'region twice'],
  ['s3://shop/a?region=', 'the region'],
  ['s3://shop/a?allowHttp=yes', 'true or false'],
  ['s3://shop/a?endpoint=s3.example.com:9000', 'the endpoint'],
  ['s3://shop/a?endpoint=', 'the endpoint'],
  ['s3://shop/a?endpoint=http://s3.example.com', 'without encryption'],
  ['s3://shop/a?endpoint=http://127.example.com', 'without encryption'],
  ['s3://shop/a?endpoint=http://192.0.2.1&allowHttp=false', 'without encryption'],
] as const)('S3 location - refuses %s', ([url, problem]) => {
  expect(() => parseS3Location(url)).toThrow(UsageError)
  expect(() => parseS3Location(url)).toThrow(problem)
})

test.for([
  's3://id:hunter2@shop/a',
  's3://id:hunter2/more@shop/a',
  's3://shop/a?endpoint=https://id:hunter2@s3.example.com',
  's3://shop/a?endpoint=https%3A%2F%2Fid%3Ahunter2%40s3.example.com',
  's3://shop/a?secretAccessKey=hunter2',
  's3://shop/a?X-Amz-Security-Token=hunter2',
])('S3 location - refuses the credentials in %s, and does not repeat them', url => {
  expect(() => parseS3Location(url)).toThrow(
    /^the URL of a store must not contain credentials: set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or AWS_PROFILE$/,
  )
})

test.for([
  ['s3://shop', {}, [undefined, undefined, false]],
  ['s3://shop', { AWS_DEFAULT_REGION: 'b' }, [undefined, 'b', false]],
  ['s3://shop?region=a&pathStyle=true', { AWS_REGION: 'b' }, [undefined, 'a', true]],
  ['s3://shop', { AWS_ENDPOINT_URL: 'https://b.test' }, ['https://b.test', 'us-east-1', true]],
  ['s3://shop?endpoint=https://a.test', { AWS_ENDPOINT_URL_S3: 'b' }, ['https://a.test', 'us-east-1', true]],
  ['s3://shop?endpoint=https://a.test&pathStyle=false', { AWS_REGION: 'b' }, ['https://a.test', 'b', false]],
] as const)(
  'S3 location - %s with %j decides the endpoint, the region and the style',
  ([url, env, expected]) => {
    const { endpoint, region, forcePathStyle } = configOf(parseS3Location(url), 1, env)
    expect([endpoint, region, forcePathStyle]).toEqual(expected)
  },
)
