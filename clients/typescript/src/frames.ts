// Makes a Room of livekit-client encrypt as a call's Encryption says. It is a module of its own, because the rest of the library runs without that SDK.
//
// The SDK's worker sends a frame in clear unless it was told to encrypt for the participant of its track, and plays a frame that is not encrypted
// if a node has announced the track as such (src/e2ee/E2eeManager.ts, src/e2ee/worker/FrameCryptor.ts). So this module also stands between the two.
// Older workers keep that state for each participant ('enable'). Newer ones keep one for all that is sent ('enable' with local), and one for each
// received track (encrypted). Each ignores the other's messages.
import {
  BaseKeyProvider, createKeyMaterialFromBuffer, createKeyMaterialFromString, Encryption_Type, KeyProviderEvent, type LocalParticipant, type RemoteParticipant,
  type Room, RoomEvent, type RoomOptions, type Track,
} from 'livekit-client'
import type { Encryption } from './encryption.js'
import { ringSize } from './keys.js'

/** The worker reports frames that it cannot decrypt about once a second. A participant is unreadable if that goes on for this long. */
const unreadableAfterMs = 2000
const reportGapMs = 1500

/** The part of the messages to and from the worker that matters here. The worker returns 'enable' as it came, after all that came before. */
interface Message {
  kind: string
  data: { enabled?: boolean; local?: boolean; encrypted?: boolean; participantIdentity?: string; trackId?: string; previousTrackId?: string; step?: number }
}

/** What the SDK has on the local participant, but leaves out of its types. */
interface Sender {
  /** Publishes all tracks anew if they are marked otherwise. Room's method of this name does nothing until the worker has answered the last call. */
  setE2EEEnabled(enabled: boolean): Promise<void>
  prependListener(event: 'localSenderCreated', listener: (sender: RTCRtpSender, track: Track) => void): void
}

const senderOf = (local: LocalParticipant) => local as unknown as Sender

/**
 * Ends the encryption worker of a room that has disconnected, a second from now. After a track is given to the worker, audio frames may still be
 * queued on the main thread. If the worker is gone by their turn, Chromium 148 crashes the tab (RTCEncodedAudioUnderlyingSource).
 */
export function endWorker(worker: Worker): void {
  setTimeout(() => worker.terminate(), 1000)
}

/** It lists no keys: the worker keeps them, and would stretch each listed one again whenever somebody publishes a track. */
class KeyRing extends BaseKeyProvider {
  constructor() {
    super({ sharedKey: true, ratchetWindowSize: 0, failureTolerance: -1, keyringSize: ringSize })
  }

  put(keyIndex: number, key: CryptoKey, send: boolean): void {
    this.emit(KeyProviderEvent.SetKey, { key, keyIndex }, send)
  }
}

export class FrameEncryption {
  /** What only the holders of the present key know, for a DirectPath. */
  proof?: string
  private readonly ring = new KeyRing()
  private readonly post: (message: Message, transfer?: Transferable[]) => void
  private room?: Room
  private state: Encryption = { status: 'pending', users: [], newDevices: [], keys: [], plain: false }
  /** The passphrases in the worker by their index, and the one that it sends with. */
  private readonly installed = new Map<number, string>()
  private sending?: string
  private steps: Promise<unknown> = Promise.resolve()
  /** These count updates: all, those that the worker has carried out, and those up to the first with a key and the last without the status 'on'. */
  private step = 0
  private done = 0
  private firstKeyed = Infinity
  private lastOpen = 0
  private republishing = 0
  /** Whether a node has announced the tracks of each participant as encrypted. */
  private readonly announced = new Map<string, boolean>()
  /** The same for each received track, by its ID. */
  private readonly received = new Map<string, { participantIdentity?: string; encrypted: boolean }>()
  private readonly ownTracks = new Set<string>()
  private readonly failures = new WeakMap<RemoteParticipant, { since: number; last: number }>()
  private waiting: (() => void)[] = []

  /** worker is a new one of 'livekit-client/e2ee-worker'. changed is called when the getters may return something else. */
  constructor(private readonly worker: Worker, private readonly changed: () => void = () => undefined) {
    const post = worker.postMessage.bind(worker)
    this.post = (message, transfer = []) => post(message, transfer)
    worker.postMessage = ((message: Message, transfer?: Transferable[]) => this.pass(message, transfer)) as Worker['postMessage']
    worker.addEventListener('message', (event: MessageEvent<Message>) => this.hear(event))
  }

  /** Options for the Room's constructor. */
  get options(): Pick<RoomOptions, 'encryption'> {
    return { encryption: { keyProvider: this.ring, worker: this.worker } }
  }

  /** Takes the room that was made with options, before it connects. */
  attach(room: Room): void {
    this.room = room
    // The SDK does not encrypt a backup codec, which it would begin to send while encryption is off.
    room.options.publishDefaults = { ...room.options.publishDefaults, backupCodec: false }
    senderOf(room.localParticipant).prependListener('localSenderCreated', (_, track) => {
      this.ownTracks.add(track.mediaStreamID)
      this.enable(room.localParticipant.identity)
    })
    room.prependListener(RoomEvent.TrackSubscribed, (_, publication, { identity }) => {
      this.announced.set(identity, publication.isEncrypted)
      this.enable(identity)
    })
    room.on(RoomEvent.Reconnected, () => this.markTracks())
    room.on(RoomEvent.EncryptionError, (err, who) => {
      if (who && !who.isLocal && /^(Invalid|Missing)Key/.test(err?.message)) this.noteFailure(who as RemoteParticipant)
    })
    this.markTracks()
    this.install()
  }

  /** Takes each state of the call's encryption. */
  update(state: Encryption): void {
    const [was, heardPlain] = [this.state, this.hearsPlain]
    if (state === was) return
    this.state = state
    this.prove(state)
    this.step++
    if (state.status !== 'on') this.lastOpen = this.step
    if (state.sendWith !== undefined) this.firstKeyed = Math.min(this.firstKeyed, this.step)
    if (this.room) {
      if (state.plain !== was.plain) this.markTracks()
      if (this.hearsPlain !== heardPlain) this.markReceived()
      this.install()
    }
    this.notify()
  }

  /** Reports whether tracks and data may be published. Frames that come before a key are dropped, and the first picture then takes longer. */
  get maySend(): boolean {
    return this.republishing === 0 && (this.state.plain || this.done >= this.firstKeyed)
  }

  /** Resolves when maySend is true. */
  ready(): Promise<void> {
    return this.maySend ? Promise.resolve() : new Promise((resolve) => this.waiting.push(resolve))
  }

  /** Show a lock exactly while this is true: the status is 'on', the worker sends with that key, and all others send what it can decrypt. */
  get locked(): boolean {
    return this.state.status === 'on' && this.done > this.lastOpen && this.unencrypted.length + this.unreadable.length === 0
  }

  /** Reports whether media may take a DirectPath. While the user is being warned that encryption turns off, a node could already make an offer. */
  get settled(): boolean {
    return this.locked || (this.state.status === 'off' && this.state.plain)
  }

  /** Participants with a track that is announced as not encrypted. It is played only while the status is 'off'. */
  get unencrypted(): RemoteParticipant[] {
    return this.others.filter((p) => p.trackPublications.size > 0 && !p.isEncrypted)
  }

  /** Participants who send with a key that this device does not have. Nothing announces that one is readable again. */
  get unreadable(): RemoteParticipant[] {
    return this.others.filter((p) => {
      const failed = this.failures.get(p)
      return failed && failed.last - failed.since >= unreadableAfterMs && !wasPlayed(p, failed.last + reportGapMs)
    })
  }

  /** Reports whether to believe a data message with this encryption. The SDK also passes on unencrypted ones, which a node can write. */
  accepts(type: Encryption_Type | undefined): boolean {
    return this.hearsPlain || (type ?? Encryption_Type.NONE) !== Encryption_Type.NONE
  }

  /** Ends the worker. Call it when the room has disconnected for good. */
  close(): void {
    endWorker(this.worker)
  }

  private prove(state: Encryption): void {
    this.proof = undefined
    const key = state.status === 'on' && state.keys.find(({ index }) => index === state.sendWith)
    if (!key) return
    void crypto.subtle.digest('SHA-256', new TextEncoder().encode(`meridian direct\n${key.passphrase}`)).then((digest) => {
      if (state === this.state) this.proof = btoa(String.fromCharCode(...new Uint8Array(digest)))
    })
  }

  private get others(): RemoteParticipant[] {
    return [...(this.room?.remoteParticipants.values() ?? [])]
  }

  private get hearsPlain(): boolean {
    return this.state.plain || this.state.status === 'off'
  }

  /** Passes a message of the SDK to the worker, unless it would turn encryption off before the state does. */
  private pass(message: Message, transfer?: Transferable[]): void {
    const { kind, data } = message
    if (kind === 'enable') {
      this.announced.set(data.participantIdentity ?? '', Boolean(data.enabled))
      this.enable(data.participantIdentity ?? '')
      return
    }
    // A node chooses the IDs of received tracks. The cryptor of an own track must be neither removed nor given another ID.
    const changes = kind === 'removeTransform' ? data.trackId : data.previousTrackId
    if (changes !== undefined) {
      if (this.ownTracks.has(changes)) return
      this.received.delete(changes)
    }
    const { participantIdentity, trackId = '', encrypted } = data
    if (encrypted === undefined) return this.post(message, transfer)
    this.received.set(trackId, { participantIdentity, encrypted })
    this.post({ kind, data: { ...data, encrypted: encrypted || !this.hearsPlain } }, transfer)
  }

  /** Tells the worker anew what it may play without decrypting. */
  private markReceived(): void {
    for (const identity of this.announced.keys()) this.enable(identity)
    for (const [trackId, track] of this.received) this.pass({ kind: 'setEncrypted', data: { ...track, trackId } })
  }

  private enable(participantIdentity: string, step?: number): void {
    const own = participantIdentity === this.room?.localParticipant.identity
    const clear = own ? this.state.plain : this.hearsPlain && this.announced.get(participantIdentity) === false
    this.post({ kind: 'enable', data: { enabled: !clear, local: own, participantIdentity, step } })
  }

  private hear(event: MessageEvent<Message>): void {
    const { kind, data } = event.data
    if (kind !== 'enable') return
    // The SDK throws if the participant has left.
    if (!this.room?.getParticipantByIdentity(data.participantIdentity ?? '')) event.stopImmediatePropagation()
    if (data.step === undefined) return
    this.done = data.step
    this.notify()
  }

  /** The worker changes first, so that a track's first keyframe is what its mark says. */
  private markTracks(): void {
    const { localParticipant } = this.room!
    this.enable(localParticipant.identity)
    this.republishing++
    // If the connection is interrupted, this is repeated when it is back.
    void senderOf(localParticipant).setE2EEEnabled(!this.state.plain).catch(() => undefined).then(() => {
      this.republishing--
      this.notify()
    })
  }

  /** Gives the worker the keys of the state. It takes tens of milliseconds for each, so the one to send with goes first. */
  private install(): void {
    const { state: { keys, sendWith }, step, installed, ring } = this
    this.steps = this.steps.then(async () => {
      const own = keys.find((key) => key.index === sendWith)
      if (own && own.passphrase !== this.sending) {
        ring.put(own.index, await createKeyMaterialFromString(own.passphrase), true)
        installed.set(own.index, (this.sending = own.passphrase))
      }
      this.enable(this.room!.localParticipant.identity, step)
      for (const { index, passphrase } of keys.filter((key) => installed.get(key.index) !== key.passphrase)) {
        ring.put(index, await createKeyMaterialFromString(passphrase), false)
        installed.set(index, passphrase)
      }
      // The worker cannot forget a key, so it gets one that nobody has.
      for (const index of [...installed.keys()].filter((index) => !keys.some((key) => key.index === index))) {
        ring.put(index, await createKeyMaterialFromBuffer(crypto.getRandomValues(new Uint8Array(32)).buffer), false)
        installed.delete(index)
      }
    })
  }

  private noteFailure(who: RemoteParticipant): void {
    const [failed, last] = [this.failures.get(who), now()]
    const goesOn = failed && (last - failed.last < reportGapMs || this.unreadable.includes(who))
    this.failures.set(who, { since: goesOn ? failed.since : last, last })
    this.notify()
  }

  private notify(): void {
    if (this.maySend) for (const resolve of this.waiting.splice(0)) resolve()
    this.changed()
  }
}

const now = () => performance.timeOrigin + performance.now()

/** Reports whether a frame of a participant was played after a time. */
function wasPlayed({ trackPublications }: RemoteParticipant, after: number): boolean {
  return [...trackPublications.values()].some(({ track }) => track?.receiver?.getSynchronizationSources?.().some((source) => source.timestamp > after))
}
