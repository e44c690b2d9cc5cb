// This device's part in a call. It keeps the user's choices across a rejoin. Only the user unmutes, and not while a
// host keeps them muted. A denied microphone or camera turns its button off, and the call continues.
import CallKit
import Combine
import LiveKit
import UIKit

@MainActor
final class Leg: NSObject, ObservableObject, RoomDelegate {
  let call: UUID, id: String, video: Bool
  let room = Room(roomOptions: RoomOptions(singlePeerConnection: true))
  @Published private(set) var muted = false
  @Published var keptMuted = false
  @Published var camera = true
  var accepted = false, dialing = false, joined = false
  var ownActions = Set<UUID>() // mute actions that the app has sent to CallKit
  private var microphoneOn = false

  init(call: UUID, id: String, video: Bool) {
    self.call = call
    self.id = id
    self.video = video
    super.init()
    room.add(delegate: self)
  }

  func setMuted(_ on: Bool, tellSystem: Bool = true) {
    muted = on || keptMuted
    Task { await updateMicrophone() }
    guard tellSystem else { return }
    let action = CXSetMutedCallAction(call: call, muted: muted)
    ownActions.insert(action.uuid)
    Phone.shared.request(action)
  }

  func updateMicrophone() async {
    microphoneOn = false
    guard joined else { return }
    if !muted, await !LiveKitSDK.ensureDeviceAccess(for: [.audio]) { return setMuted(true) }
    let on = joined && !muted
    do {
      try await room.localParticipant.setMicrophone(enabled: on)
      microphoneOn = on
    } catch { if on { setMuted(true) } }
  }

  /// The camera cannot start in the background. Once it runs, the SDK pauses and resumes it with the app.
  func updateCamera() async {
    guard joined, video, !camera || UIApplication.shared.applicationState == .active else { return }
    if camera, await !LiveKitSDK.ensureDeviceAccess(for: [.video]) { camera = false }
    do { try await room.localParticipant.setCamera(enabled: joined && camera) } catch { camera = false }
  }

  /// Follows a mute by the server, and turns off a track that is on against the user's choice.
  private func check(_ track: TrackPublication) async {
    guard track is LocalTrackPublication else { return }
    if track.source == .microphone && track.isMuted && microphoneOn { setMuted(true) }
    if track.source == .microphone && !track.isMuted && muted { await updateMicrophone() }
    if track.source == .camera && !track.isMuted && !camera { await updateCamera() }
  }

  nonisolated func room(
    _: Room, participant _: Participant, trackPublication: TrackPublication, didUpdateIsMuted _: Bool
  ) {
    Task { await check(trackPublication) }
  }

  nonisolated func room(_: Room, participant _: LocalParticipant, didPublishTrack publication: LocalTrackPublication) {
    Task { await check(publication) }
  }

  nonisolated func room(_: Room, didDisconnectWithError error: LiveKitError?) {
    let removed = [.participantRemoved, .duplicateIdentity, .roomDeleted]
      .contains(error?.type ?? LiveKitErrorType.unknown)
    Task { @MainActor in
      guard joined else { return }
      joined = false
      guard removed else { return await Phone.shared.join(self) }
      await Phone.shared.confirm(call) // It ends the call with its real reason, if the mesh has one.
      Phone.shared.drop(self)
    }
  }
}
