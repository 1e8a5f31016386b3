import type { JSX, TargetedKeyboardEvent } from 'preact'
import { useEffect, useLayoutEffect, useRef, useState } from 'preact/hooks'
import { number } from '../frame/format.ts'
import type { Row } from './tree.ts'
import type { Tree } from './use-tree.ts'

/** In pixels, as in the style sheet. */
const ROW_HEIGHT = 26

/** How many rows to draw above and below the visible ones. */
const SPARE_ROWS = 10

interface ZnodeTreeProps {
  readonly tree: Tree
  readonly selected: string
  readonly onSelect: (path: string) => void
}

/** The tree of znodes. It draws only the visible rows, so it stays fast with 100,000 znodes. */
export function ZnodeTree({ tree, selected, onSelect }: ZnodeTreeProps): JSX.Element {
  const { rows, statOf, isOpen, toggle, setVisible } = tree
  const box = useRef<HTMLDivElement>(null)
  const [view, setView] = useState({ top: 0, height: 800 })
  const [active, setActive] = useState(selected)
  const first = Math.max(0, Math.floor(view.top / ROW_HEIGHT) - SPARE_ROWS)
  const visible = rows.slice(first, Math.ceil((view.top + view.height) / ROW_HEIGHT) + SPARE_ROWS)
  useEffect(() => setVisible(visible))
  // `useEffect` would run after the paint, and undo a key that was pressed meanwhile.
  useLayoutEffect(() => setActive(selected), [selected])
  const onScroll = ({ scrollTop, clientHeight }: Element): void =>
    setView({ top: scrollTop, height: clientHeight })
  // The height is known after the first layout.
  useEffect(() => onScroll(box.current!), [])
  const reveal = (index: number): void => {
    const { scrollTop, clientHeight } = box.current!
    const top = index * ROW_HEIGHT
    if (top < scrollTop) box.current!.scrollTop = top
    else if (top + ROW_HEIGHT > scrollTop + clientHeight)
      box.current!.scrollTop = top + ROW_HEIGHT - clientHeight
  }
  // An address or a search can select a znode far below. Reveal it once, so that people can then scroll away.
  const revealed = useRef('')
  useLayoutEffect(() => {
    const index = revealed.current === selected ? -1 : rows.findIndex(({ path }) => path === selected)
    if (index === -1) return
    revealed.current = selected
    reveal(index)
  }, [selected, rows])
  const choose = ({ path, more }: Row): void => {
    if (more !== undefined) return
    if (statOf(path)?.numChildren !== 0 && (path === selected || !isOpen(path))) toggle(path)
    onSelect(path)
  }
  const onKeyDown = (event: TargetedKeyboardEvent<HTMLDivElement>): void => {
    const index = Math.max(
      0,
      rows.findIndex(({ path }) => path === active),
    )
    const row = rows[index]
    if (row === undefined) return
    const page = Math.floor(view.height / ROW_HEIGHT)
    const target = {
      ArrowDown: index + 1,
      ArrowUp: index - 1,
      PageDown: index + page,
      PageUp: index - page,
      Home: 0,
      End: rows.length - 1,
    }[event.key]
    if (target !== undefined) {
      const next = Math.min(rows.length - 1, Math.max(0, target))
      setActive(rows[next]!.path)
      reveal(next)
    } else if (event.key === 'Enter' || event.key === ' ') choose(row)
    else if (event.key === (isOpen(row.path) ? 'ArrowLeft' : 'ArrowRight')) toggle(row.path)
    else if (event.key === 'ArrowLeft') {
      setActive(row.parent)
      reveal(rows.findIndex(({ path }) => path === row.parent))
    } else return
    event.preventDefault()
  }
  const activeIndex = rows.findIndex(({ path }) => path === active)
  const isActiveDrawn = activeIndex >= first && activeIndex < first + visible.length
  return (
    <div ref={box} class="tree" onScroll={({ currentTarget }) => onScroll(currentTarget)}>
      <div
        role="tree"
        aria-label="Znodes"
        tabIndex={0}
        aria-activedescendant={isActiveDrawn ? `row-${activeIndex}` : undefined}
        style={{ height: `${rows.length * ROW_HEIGHT}px` }}
        onKeyDown={onKeyDown}
      >
        {visible.map((row, i) => {
          const { path, name, depth, more } = row
          const stat = statOf(path)
          const hasChildren = path === '/' || isOpen(path) || (stat?.numChildren ?? 0) > 0
          const kind = stat !== undefined && stat !== null && stat.ephemeralOwner !== '0x0' ? 'ephemeral' : ''
          return (
            <div
              key={path}
              id={`row-${first + i}`}
              role="treeitem"
              aria-level={depth + 1}
              aria-selected={path === selected}
              aria-expanded={hasChildren ? isOpen(path) : undefined}
              class={`row ${kind} ${path === active ? 'active' : ''}`}
              style={{ '--deep': depth, top: `${(first + i) * ROW_HEIGHT}px` }}
              onClick={() => {
                setActive(path)
                choose(row)
              }}
            >
              <i />
              <b class={more === undefined ? '' : 'c'}>
                {more === undefined ? name : `${number(more)} more`}
              </b>
              {(stat?.numChildren ?? 0) > 0 && <span>{number(stat!.numChildren)}</span>}
            </div>
          )
        })}
      </div>
    </div>
  )
}
