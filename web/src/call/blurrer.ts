// LiveKit's background processor, with MediaPipe's runtime and model from the page's own origin. blur.ts loads it on demand.
import {
  type BackgroundOptions, BackgroundTransformer, ProcessorWrapper, supportsBackgroundProcessors, VideoTransformer, type VideoTransformerInitOptions,
} from '@livekit/track-processors'
import { FilesetResolver, ImageSegmenter } from '@mediapipe/tasks-vision'
import wasmLoaderPath from 'virtual:mediapipe/loader?url'
import modelAssetPath from 'virtual:mediapipe/model?url'
import packedWasm from 'virtual:mediapipe/wasm?url'
import { BlurError } from './blur'

const blurRadius = 16
/** After this many frames in a row without a result, the blur counts as broken. */
const maxWithheld = 30
/** A frame blocks the page while it is blurred. If it takes longer than this, the page gets as much time before the next one. */
const slowFrameMs = 50

/** The URL of the unpacked runtime, which is kept for the next start of a camera. */
let wasm: string | undefined

async function unpack(): Promise<string> {
  const res = await fetch(packedWasm)
  if (!res.ok) throw new Error(`${res.url}: ${res.status}`)
  const unpacked = new Response(res.body!.pipeThrough(new DecompressionStream('gzip')), { headers: { 'Content-Type': 'application/wasm' } })
  return URL.createObjectURL(await unpacked.blob())
}

/** Where WebGL is emulated, the model is much faster on the CPU. */
function delegateFor(canvas: OffscreenCanvas): 'CPU' | 'GPU' {
  const gl = canvas.getContext('webgl2')
  const info = gl?.getExtension('WEBGL_debug_renderer_info')
  return info && /SwiftShader|llvmpipe|Basic Render/.test(String(gl!.getParameter(info.UNMASKED_RENDERER_WEBGL))) ? 'CPU' : 'GPU'
}

export class Transformer extends BackgroundTransformer {
  private withheld = 0
  private restUntil = 0

  constructor(private readonly wasmBinaryPath: string, private readonly onBroken: () => void) {
    super({ blurRadius })
  }

  /** Replaces the library's init, which takes only a folder of unpacked files with fixed names. */
  override async init(options: VideoTransformerInitOptions): Promise<void> {
    await VideoTransformer.prototype.init.call(this, options)
    if (!this.gl) throw new Error('no WebGL context')
    this.gl.setBlurRadius(blurRadius)
    this.imageSegmenter = await ImageSegmenter.createFromOptions({ wasmLoaderPath, wasmBinaryPath: this.wasmBinaryPath }, {
      baseOptions: { modelAssetPath, delegate: delegateFor(this.canvas as OffscreenCanvas) },
      canvas: this.canvas, runningMode: 'VIDEO', outputCategoryMask: false, outputConfidenceMasks: true,
    })
  }

  /** The library passes a frame on unblurred if it is the first, if it comes during a restart, or if the model gives no mask. Those are withheld. */
  override async transform(frame: VideoFrame, controller: TransformStreamDefaultController<VideoFrame>): Promise<void> {
    const began = performance.now()
    if (began < this.restUntil) return frame.close()
    this.isFirstFrame = false
    this.segmentationResults = undefined
    this.withheld++
    const enqueue = (result: VideoFrame) => {
      if (result === frame || !this.segmentationResults?.confidenceMasks?.length) return result.close()
      this.withheld = 0
      controller.enqueue(result)
    }
    await super.transform(frame, { enqueue } as typeof controller)
    const took = performance.now() - began
    if (took > slowFrameMs) this.restUntil = began + 2 * took
    if (this.withheld === maxWithheld) this.onBroken()
  }
}

class Processor extends ProcessorWrapper<BackgroundOptions> {
  /** Also runs whenever the camera restarts. */
  override async init(options: Parameters<ProcessorWrapper<BackgroundOptions>['init']>[0]): Promise<void> {
    try {
      await super.init(options)
    } catch (cause) {
      options.track.stop()
      await this.transformer.destroy({ willProcessorRestart: false })
      throw new BlurError('blur does not start', { cause })
    }
  }
}

export async function create(onBroken: () => void): Promise<Processor> {
  if (!supportsBackgroundProcessors() || !(await FilesetResolver.isSimdSupported())) throw new Error('the browser lacks WebGL 2, VideoFrame or SIMD')
  wasm ??= await unpack()
  return new Processor(new Transformer(wasm, onBroken), 'blur')
}
