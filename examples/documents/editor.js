import { simpleDiffStringWithCursor } from 'lib0/diff'
import { WebsocketProvider } from 'y-websocket'
import * as Y from 'yjs'

const doc = new Y.Doc()
const text = doc.getText()
const area = document.querySelector('textarea')
const url = `${location.origin.replace('http', 'ws')}/edit`

new WebsocketProvider(url, location.pathname.slice(1) || 'welcome', doc).on('status', ({ status }) => {
  document.querySelector('p').textContent = status
})

area.addEventListener('input', () => {
  const { index, remove, insert } = simpleDiffStringWithCursor(text.toJSON(), area.value, area.selectionStart)
  doc.transact(() => {
    text.delete(index, remove)
    text.insert(index, insert)
  })
})

// Relative positions keep the selection in place while others type before it.
let selection = []
doc.on('beforeTransaction', () => {
  selection = [area.selectionStart, area.selectionEnd].map(index =>
    Y.createRelativePositionFromTypeIndex(text, index, -1),
  )
})
text.observe((_, { local }) => {
  if (local) return
  area.value = text.toJSON()
  area.setSelectionRange(
    ...selection.map(position => Y.createAbsolutePositionFromRelativePosition(position, doc).index),
  )
})
