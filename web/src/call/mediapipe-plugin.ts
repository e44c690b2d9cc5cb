// A plugin of the build: it makes the files that blurrer.ts imports from MediaPipe's packages.
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { fileURLToPath } from 'node:url'
import { gzipSync } from 'fflate'
import { Builder, ByteBuffer } from 'flatbuffers'
import type { Plugin } from 'vite'

const inModules = (path: string) => fileURLToPath(new URL(`../../node_modules/${path}`, import.meta.url))
const runtime = inModules('@mediapipe/tasks-vision/wasm/vision_wasm_internal')
const model = inModules('@mediapipe/selfie_segmentation/selfie_segmentation.tflite')

/** Writes a table. Its fields are keyed by their place in the schema, and a plain number is an offset. */
function table(b: Builder, fields: Record<number, number | { byte: number } | { int: number }>): number {
  b.startObject(Math.max(-1, ...Object.keys(fields).map(Number)) + 1)
  for (const [place, value] of Object.entries(fields)) {
    if (typeof value === 'number') b.addFieldOffset(+place, value, 0)
    else if ('byte' in value) b.addFieldInt8(+place, value.byte, 0)
    else b.addFieldInt32(+place, value.int, 0)
  }
  return b.endObject()
}

function vector(b: Builder, items: number[], add: 'addOffset' | 'addFloat32' = 'addOffset'): number {
  b.startVector(4, items.length, 4)
  for (const item of items.toReversed()) b[add](item)
  return b.endVector()
}

/** Writes bytes at a multiple of 16, which keeps the alignment of what is in them. */
function aligned(b: Builder, bytes: Uint8Array): number {
  b.prep(16, bytes.length)
  return b.createByteVector(bytes)
}

/** A ModelMetadata of TensorFlow Lite's metadata_schema.fbs: one input, whose values are divided by 255, and one output. */
function metadata(): Uint8Array {
  const b = new Builder()
  const normalization = table(b, { 0: vector(b, [0], 'addFloat32'), 1: vector(b, [255], 'addFloat32') }) // mean, std
  const unit = table(b, { 0: { byte: 1 }, 1: normalization }) // options, of the type NormalizationOptions
  const input = table(b, { 4: vector(b, [unit]) }) // process_units
  const subgraph = table(b, { 2: vector(b, [input]), 3: vector(b, [table(b, {})]) }) // input_tensor_metadata, output_tensor_metadata
  b.finish(table(b, { 3: vector(b, [subgraph]) }), 'M001') // subgraph_metadata
  return b.asUint8Array()
}

/**
 * The runtime refuses a model that does not say how to scale its input, and the one in the package does not. This puts a new Model of
 * TensorFlow Lite's schema.fbs in front of it, which has the metadata and else points into the unchanged original.
 */
function withMetadata(original: Uint8Array): Uint8Array {
  const [old, b] = [new ByteBuffer(original), new Builder()]
  const start = aligned(b, original) - 4 // after the vector's length
  const root = old.__indirect(0)
  const field = (place: number) => root + old.__offset(root, 4 + 2 * place)
  const target = (at: number) => start - old.__indirect(at)
  const buffers = Array.from({ length: old.__vector_len(field(4)) }, (_, i) => target(old.__vector(field(4)) + 4 * i))
  const entry = table(b, { 0: b.createString('TFLITE_METADATA'), 1: { int: buffers.length } }) // name, buffer
  buffers.push(table(b, { 0: aligned(b, metadata()) }))
  // version, operator_codes, subgraphs, description, buffers, metadata
  b.finish(table(b, { 0: { int: old.readUint32(field(0)) }, 1: target(field(1)), 2: target(field(2)), 3: target(field(3)), 4: vector(b, buffers), 6: vector(b, [entry]) }), 'TFL3')
  return b.asUint8Array()
}

function asset(name: string, content: Uint8Array): string {
  mkdirSync(inModules('.cache'), { recursive: true })
  writeFileSync(inModules(`.cache/${name}`), content)
  return `${inModules(`.cache/${name}`)}?url`
}

export const mediapipe: Plugin = {
  name: 'mediapipe',
  enforce: 'pre',
  resolveId(id) {
    switch (id) {
      case 'virtual:mediapipe/loader?url':
        return `${runtime}.js?url`
      case 'virtual:mediapipe/model?url':
        return asset('selfie_segmentation.tflite', withMetadata(readFileSync(model)))
      case 'virtual:mediapipe/wasm?url':
        // Nodes do not compress what they serve, and some servers take .gz for an encoding. Unlike Node's zlib, fflate writes the same bytes
        // on every machine, as `scripts/page --check` needs.
        return asset('vision_wasm.gzip', gzipSync(readFileSync(`${runtime}.wasm`), { mtime: 0 }))
    }
  },
}
