// Calls, answers and hangs up through CallKit. That activates the audio session, which the SDK may use only then.
import AVFAudio
import CallKit
import LiveKit
import UIKit

extension Phone: @preconcurrency CXProviderDelegate {
  func request(_ action: CXAction) { controller.request(CXTransaction(action: action)) { _ in } }

  func dial(_ user: String, video: Bool) async throws {
    let legID = UUID().uuidString
    let call: Call = try await Mesh.send(
      "POST", "/v1/calls", ["to": [user], "video": video, "device": Mesh.device, "leg": legID])
    guard call.state != "ended" else { return } // The user is busy.
    let new = Leg(call: call.id, id: legID, video: video)
    new.accepted = true
    guard leg == nil else { return hangUp(call.id, new) }
    leg = new
    let start = CXStartCallAction(call: call.id, handle: CXHandle(type: .generic, value: user))
    start.isVideo = video
    // If that user is ringing this one, the mesh has accepted their call.
    let action: CXAction = ringing[call.id] == nil ? start : CXAnswerCallAction(call: call.id)
    do { try await controller.request(CXTransaction(action: action)) } catch { drop(new); throw error }
  }

  func provider(_: CXProvider, perform action: CXStartCallAction) {
    guard let leg, leg.call == action.callUUID else { return action.fail() }
    leg.dialing = true
    provider.reportOutgoingCall(with: leg.call, startedConnectingAt: nil)
    begin(leg, action)
  }

  func provider(_: CXProvider, perform action: CXAnswerCallAction) {
    let id = action.callUUID
    guard let video = ringing.removeValue(forKey: id) else { return action.fail() }
    if let old = leg, old.call != id { drop(old) }
    let taken = leg ?? Leg(call: id, id: UUID().uuidString, video: video)
    leg = taken
    begin(taken, action)
  }

  func begin(_ leg: Leg, _ action: CXAction) {
    try? AVAudioSession.sharedInstance().setCategory(.playAndRecord, mode: leg.video ? .videoChat : .voiceChat)
    action.fulfill()
    Task { await join(leg) }
  }

  /// The leg that has a call may accept it again, and gets a new token.
  func join(_ leg: Leg) async {
    for _ in 1...3 where self.leg === leg {
      do {
        let call: Call = try await Mesh.send(
          "POST", "/v1/calls/\(leg.call)/accept", ["device": Mesh.device, "leg": leg.id])
        learn(call)
        guard self.leg === leg, let url = call.serverUrl, let token = call.participantToken else { break }
        try await leg.room.connect(url: url, token: token)
        guard self.leg === leg else { return await leg.room.disconnect() }
        leg.joined = true
        await leg.updateMicrophone()
        return await leg.updateCamera()
      } catch let refusal as Refusal
        where ["answered_elsewhere", "ended", "no_call", "not_ringing", "removed"].contains(refusal.code) {
        if self.leg === leg { end(leg.call, refusal.code == "answered_elsewhere" ? .answeredElsewhere : .remoteEnded) }
      } catch {
        try? await Task.sleep(for: .seconds(1))
      }
    }
    drop(leg)
  }

  /// Gives up, so that the user can come back while the others go on.
  func drop(_ leg: Leg) {
    guard self.leg === leg else { return }
    end(leg.call, .failed)
    hangUp(leg.call, leg, dropped: true)
  }

  /// With `leg` and `round`, a late request ends neither the call on another device nor a later ring.
  func hangUp(_ id: UUID, _ leg: Leg?, dropped: Bool = false) {
    let verb = leg?.accepted == true ? "leave" : "decline"
    var body: [String: Any] = ["device": Mesh.device]
    if let leg { body["leg"] = leg.id }
    if verb == "leave" { body["dropped"] = dropped } else if let round = calls[id]?.own?.round { body["round"] = round }
    let background = UIApplication.shared.beginBackgroundTask()
    Task { [body] in
      for _ in 1...2 {
        if let call: Call = try? await Mesh.send("POST", "/v1/calls/\(id)/\(verb)", body) { learn(call); break }
        try? await Task.sleep(for: .seconds(2))
      }
      UIApplication.shared.endBackgroundTask(background)
    }
  }

  func provider(_: CXProvider, perform action: CXEndCallAction) {
    let id = action.callUUID
    hangUp(id, leg?.call == id ? leg : nil)
    forget(id)
    action.fulfill()
  }

  func provider(_: CXProvider, perform action: CXSetMutedCallAction) {
    guard let leg, leg.call == action.callUUID else { return action.fail() }
    if leg.ownActions.remove(action.uuid) == nil {
      if leg.keptMuted && !action.isMuted { return action.fail() }
      leg.setMuted(action.isMuted, tellSystem: false)
    }
    action.fulfill()
  }

  func provider(_: CXProvider, didActivate _: AVAudioSession) {
    try? AudioManager.shared.setEngineAvailability(.default)
  }

  func provider(_: CXProvider, didDeactivate _: AVAudioSession) {
    try? AudioManager.shared.setEngineAvailability(.none)
  }

  func providerDidReset(_: CXProvider) {
    ringing = [:]
    if let leg { drop(leg) }
  }
}
