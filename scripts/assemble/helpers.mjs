// The compiler copies its two helpers for `using` into each module, so a bundle has dozens of identical copies.

const HELPER = /^var (__(?:addDisposableResource|disposeResources)\d*) = ([^]*?^\}\)?);$/gm

/** Makes each further copy of a helper an alias of the first. */
export function withSharedHelpers(code) {
  const names = new Map()
  return code.replace(HELPER, (declaration, name, body) => {
    if (names.has(body)) return `var ${name} = ${names.get(body)};`
    names.set(body, name)
    return declaration
  })
}
