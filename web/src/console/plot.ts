// Puts a chart of uPlot into the page. It follows the size of its element and the colour scheme.
import uPlot from 'uplot'
import 'uplot/dist/uPlot.min.css'

/** Returns what charts in an element have in common. colour reads a variable of the style sheet at each repaint. */
export function looksIn(element: HTMLElement) {
  const colour = (name: string) => () => getComputedStyle(element).getPropertyValue(name)
  const grid = { stroke: colour('--grid'), width: 1 }
  return { colour, grid, axis: { grid, ticks: { show: false }, stroke: colour('--text-2'), font: `11px ${getComputedStyle(element).fontFamily}` } }
}

/** Draws a chart without uPlot's legend and cursor. It returns the function that removes the chart. */
export function draw(element: HTMLElement, options: Omit<uPlot.Options, 'width' | 'height'>, columns: uPlot.AlignedData): () => void {
  const size = () => ({ width: element.clientWidth, height: element.clientHeight })
  const plot = new uPlot({ ...size(), legend: { show: false }, cursor: { show: false }, ...options }, columns, element)
  const resized = new ResizeObserver(() => plot.setSize(size()))
  const scheme = matchMedia('(prefers-color-scheme: dark)')
  const repaint = () => plot.redraw()
  resized.observe(element)
  scheme.addEventListener('change', repaint)
  return () => {
    resized.disconnect()
    scheme.removeEventListener('change', repaint)
    plot.destroy()
  }
}
