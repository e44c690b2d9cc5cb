// Rings with PushKit and CallKit. iOS terminates an app that does not report a call before the handler of a VoIP push
// returns, so it reports first and asks the mesh afterwards.
import AVFAudio
import CallKit
import Combine
import LiveKit
import PushKit
import UIKit

@MainActor
final class Phone: NSObject, ObservableObject {
  static let shared = Phone()

  let registry = PKPushRegistry(queue: .main)
  let provider = CXProvider(configuration: {
    let configuration = CXProviderConfiguration()
    configuration.supportsVideo = true
    configuration.supportedHandleTypes = [.generic]
    return configuration
  }())
  let controller = CXCallController()
  @Published var leg: Leg?
  var ringing = [UUID: Bool]() // whether each ring has video
  var calls = [UUID: Call]()
  var socket: URLSessionWebSocketTask?

  /// Call it at launch, because a push starts the app without a screen.
  func start() {
    AudioManager.shared.audioSession.isAutomaticConfigurationEnabled = false
    try? AudioManager.shared.setEngineAvailability(.none)
    provider.setDelegate(self, queue: .main)
    registry.delegate = self
    registry.desiredPushTypes = [.voIP]
    Task { await keepInbox() }
    NotificationCenter.default.addObserver(
      forName: UIApplication.didBecomeActiveNotification, object: nil, queue: .main
    ) { _ in
      Task { await Phone.shared.leg?.updateCamera() }
    }
  }

  func ring(_ id: UUID, caller: String, name: String?, video: Bool) {
    let update = CXCallUpdate()
    update.remoteHandle = CXHandle(type: .generic, value: caller)
    update.localizedCallerName = name
    update.hasVideo = video
    update.supportsHolding = false
    if leg?.call != id { ringing[id] = video }
    provider.reportNewIncomingCall(with: id, update: update) { _ in }
  }

  func end(_ id: UUID, _ reason: CXCallEndedReason) {
    guard ringing[id] != nil || leg?.call == id else { return }
    provider.reportCall(with: id, endedAt: nil, reason: reason)
    forget(id)
  }

  func forget(_ id: UUID) {
    ringing[id] = nil
    guard let old = leg, old.call == id else { return }
    leg = nil
    old.joined = false
    Task { await old.room.disconnect() }
  }

  /// Takes a state of a call, from any response or message. They may arrive out of order.
  func learn(_ next: Call) {
    if next.state == "ended" || next.version >= calls[next.id]?.version ?? 0 { calls[next.id] = next }
    guard let call = calls[next.id], let own = call.own else { return }
    if own.state == "ringing" {
      let name = call.invitations.first { $0.user == call.from }?.name
      if ringing[call.id] == nil && leg?.call != call.id {
        ring(call.id, caller: call.from, name: name, video: call.video)
      }
    } else if call.state == "ended" || own.state != "accepted" || own.leftAt != nil {
      end(call.id, .remoteEnded)
    } else if let leg, leg.call == call.id, leg.id == own.leg {
      leg.accepted = true
      leg.keptMuted = own.keptMuted ?? false
      if leg.keptMuted && !leg.muted { leg.setMuted(true) }
      if leg.dialing && call.state == "active" {
        leg.dialing = false
        provider.reportOutgoingCall(with: call.id, connectedAt: nil)
      }
    } else {
      end(call.id, .answeredElsewhere)
    }
  }

  func confirm(_ id: UUID) async {
    do { learn(try await Mesh.send("GET", "/v1/calls/\(id)")) } catch {
      if (error as? Refusal)?.code == "no_call" { end(id, .remoteEnded) }
    }
  }
}

extension Phone: @preconcurrency PKPushRegistryDelegate {
  func pushRegistry(_: PKPushRegistry, didUpdate credentials: PKPushCredentials, for _: PKPushType) {
    let token = credentials.token.map { String(format: "%02x", $0) }.joined()
    // `sandbox` is true for a build that Xcode installs, and false for TestFlight and the App Store.
    Task {
      let _: Empty = try await Mesh.send(
        "PUT", "/v1/devices/\(Mesh.device)", ["service": "apns", "voip_token": token, "sandbox": true])
    }
  }

  func pushRegistry(
    _: PKPushRegistry, didReceiveIncomingPushWith payload: PKPushPayload, for _: PKPushType,
    completion: @escaping () -> Void
  ) {
    let push = payload.dictionaryPayload["meridian"] as? [String: Any] ?? [:]
    let id = UUID(uuidString: push["call_id"] as? String ?? "") ?? UUID()
    ring(
      id, caller: push["caller"] as? String ?? "", name: push["caller_name"] as? String,
      video: push["video"] as? Bool ?? false)
    completion()
    socket?.cancel() // The push has come because the inbox did not answer.
    Task { await confirm(id) } // The call may have ended already.
  }
}
