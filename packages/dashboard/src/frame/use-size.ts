import { useEffect, useRef, useState } from 'preact/hooks'

interface Size {
  readonly width: number
  readonly height: number
}

/** Tracks the size of an element across resizes. Pass the first result to the element as its `ref`. */
export function useSize(): [(element: Element | null) => void, Size] {
  const [size, setSize] = useState<Size>({ width: 0, height: 0 })
  const observer = useRef<ResizeObserver>(undefined)
  useEffect(() => () => observer.current?.disconnect(), [])
  const frame = useRef((element: Element | null) => {
    observer.current?.disconnect()
    if (element === null) return
    observer.current = new ResizeObserver(() =>
      setSize({ width: element.clientWidth, height: element.clientHeight }),
    )
    observer.current.observe(element)
  })
  return [frame.current, size]
}
