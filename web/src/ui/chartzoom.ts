import type uPlot from 'uplot'

const shortestDrag = 10 // pixels; less is a click or a tap

// zoomByDragging lets a mouse or a finger select a time in a plot. Its listeners end with the plot.
export function zoomByDragging(u: uPlot, onZoom: (from: number, to: number) => void) {
  const { over } = u
  let anchor: number | undefined
  const positionOf = (e: PointerEvent) =>
    Math.min(Math.max(e.clientX - over.getBoundingClientRect().left, 0), over.clientWidth)
  const select = (left: number, width: number) => u.setSelect({ left, width, top: 0, height: over.clientHeight }, false)
  const end = () => {
    anchor = undefined
    select(0, 0)
  }
  over.addEventListener('pointerdown', (e) => {
    if (e.button === 0 && e.isPrimary) {
      anchor = positionOf(e)
      over.setPointerCapture(e.pointerId)
    }
  })
  over.addEventListener('pointermove', (e) => {
    if (anchor !== undefined) {
      select(Math.min(anchor, positionOf(e)), Math.abs(anchor - positionOf(e)))
    }
  })
  over.addEventListener('pointerup', () => {
    const { left, width } = u.select
    end()
    if (width >= shortestDrag) {
      onZoom(u.posToVal(left, 'x'), u.posToVal(left + width, 'x'))
    }
  })
  over.addEventListener('pointercancel', end) // The finger scrolls the page.
}
