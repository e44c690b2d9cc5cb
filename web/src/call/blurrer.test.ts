// LiveKit's own transformer, with a model and a canvas that do nothing. e2e/blur.test.mjs has the real ones.
import type { ImageSegmenter } from '@mediapipe/tasks-vision'
import { afterEach, beforeEach, expect, it, vi } from 'vitest'
import { Transformer } from './blurrer'

vi.mock('virtual:mediapipe/loader?url', () => ({ default: '' }))
vi.mock('virtual:mediapipe/model?url', () => ({ default: '' }))
vi.mock('virtual:mediapipe/wasm?url', () => ({ default: '' }))

class Frame {
  codedWidth = 2
  codedHeight = 2
  displayWidth = 2
  displayHeight = 2
  constructor(readonly source: unknown) {}
  clone = () => new Frame(this.source)
  close() {}
}

function setUp() {
  const [onBroken, model] = [vi.fn(), vi.fn((): object[] | void => [{ getAsWebGLTexture() {} }])]
  const transformer = new Transformer('', onBroken)
  transformer.canvas = {} as OffscreenCanvas
  const segmentForVideo = (_frame: unknown, _time: number, done: (result: object) => void) => done({ close() {}, confidenceMasks: model() })
  transformer.imageSegmenter = { segmentForVideo, close() {} } as unknown as ImageSegmenter
  /** Returns the sources of the frames that come out for one of the camera. */
  const pass = async () => {
    const out: string[] = []
    const enqueue = (frame: Frame) => out.push(frame.source === 'camera' ? 'camera' : 'canvas')
    await transformer.transform(new Frame('camera') as never, { enqueue } as never)
    return out
  }
  return { transformer, model, onBroken, pass }
}

beforeEach(() => {
  vi.useFakeTimers()
  vi.stubGlobal('VideoFrame', Frame)
  vi.spyOn(console, 'error').mockReturnValue()
})
afterEach(() => {
  vi.useRealTimers()
  vi.unstubAllGlobals()
})

it('passes on neither the first frame of the camera nor one during a restart', async () => {
  const { transformer, pass } = setUp()
  expect(await pass()).toEqual(['canvas'])
  await transformer.destroy({ willProcessorRestart: true })
  expect(await pass()).toEqual([])
})

it('sends nothing while the model fails, and then reports it once', async () => {
  const { model, onBroken, pass } = setUp()
  await pass()
  model.mockImplementation(() => {
    throw new Error('context lost')
  })
  for (let i = 1; i <= 40; i++) expect([await pass(), onBroken.mock.calls.length]).toEqual([[], i < 30 ? 0 : 1])
})

it('withholds a frame for which the model has no mask', async () => {
  const { model, pass } = setUp()
  model.mockReturnValueOnce(undefined)
  expect([await pass(), await pass()]).toEqual([[], ['canvas']])
})

it.each([[40, ['canvas']], [200, []]])('after a frame that took %d ms, makes %j of the next', async (ms, next) => {
  const { model, pass } = setUp()
  model.mockImplementationOnce(() => void vi.advanceTimersByTime(ms))
  await pass()
  expect(await pass()).toEqual(next)
  vi.advanceTimersByTime(ms)
  expect(await pass()).toEqual(['canvas'])
})
