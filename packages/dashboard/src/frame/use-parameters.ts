import { createContext } from 'preact'
import { useContext } from 'preact/hooks'
import { addressOf, parseAddress, type Parameters } from './address.ts'

/** The parameters of the page's address. Views keep their filters and choices there, so that people can share them. */
export const ParametersContext = createContext<Parameters>({})

export function useParameters(): Parameters {
  return useContext(ParametersContext)
}

/** Like `useState`, for one parameter. */
export function useParameter(name: string): [string | undefined, (value: string | undefined) => void] {
  return [useParameters()[name], value => changeParameters({ [name]: value })]
}

/** `undefined` removes a parameter. By default, the selection stays. */
export function changeParameters(changes: Parameters, selected?: string): void {
  const address = parseAddress(location.hash)
  location.hash = addressOf(address.view, selected ?? address.selected, { ...address.parameters, ...changes })
  // Fire the event now. The browser may fire it only after the next render, which would mix the new state
  // with the old address.
  dispatchEvent(new HashChangeEvent('hashchange'))
}
