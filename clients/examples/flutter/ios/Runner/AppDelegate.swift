// Reports each VoIP push to CallKit, because iOS does not wait for Dart. It also lets the SDK use the audio session
// only while CallKit allows that.
import AVFAudio
import CallKit
import Flutter
import PushKit
import UIKit
import flutter_callkit_incoming
import livekit_client

@main
@objc class AppDelegate: FlutterAppDelegate, PKPushRegistryDelegate, CallkitIncomingAppDelegate {
  let registry = PKPushRegistry(queue: .main)
  var plugin: SwiftFlutterCallkitIncomingPlugin? { SwiftFlutterCallkitIncomingPlugin.sharedInstance }

  override func application(
    _ app: UIApplication, didFinishLaunchingWithOptions options: [UIApplication.LaunchOptionsKey: Any]?
  ) -> Bool {
    allowAudio(false)
    GeneratedPluginRegistrant.register(with: self) // here, because a push starts the app without a screen
    registry.delegate = self
    registry.desiredPushTypes = [.voIP]
    return super.application(app, didFinishLaunchingWithOptions: options)
  }

  func pushRegistry(_: PKPushRegistry, didUpdate credentials: PKPushCredentials, for _: PKPushType) {
    plugin?.setDevicePushTokenVoIP(credentials.token.map { String(format: "%02x", $0) }.joined())
  }

  func pushRegistry(
    _: PKPushRegistry, didReceiveIncomingPushWith payload: PKPushPayload, for _: PKPushType,
    completion: @escaping () -> Void
  ) {
    let push = payload.dictionaryPayload["meridian"] as? [String: Any] ?? [:]
    let caller = push["caller"] as? String ?? ""
    let call = flutter_callkit_incoming.Data(
      id: push["call_id"] as? String ?? UUID().uuidString,
      nameCaller: push["caller_name"] as? String ?? caller,
      handle: caller, type: push["video"] as? Bool == true ? 1 : 0)
    call.extra = push as NSDictionary
    call.duration = 50000
    call.configureAudioSession = false
    call.supportsHolding = false
    plugin?.showCallkitIncoming(call, fromPushKit: true, completion: completion)
  }

  func allowAudio(_ on: Bool) { LiveKitPlugin.setEngineAvailability(isInputAvailable: on, isOutputAvailable: on) }
  func didActivateAudioSession(_: AVAudioSession) { allowAudio(true) }
  func didDeactivateAudioSession(_: AVAudioSession) { allowAudio(false) }
  func onAccept(_: Call, _ action: CXAnswerCallAction) { action.fulfill() }
  func onDecline(_: Call, _ action: CXEndCallAction) { action.fulfill() }
  func onEnd(_: Call, _ action: CXEndCallAction) { action.fulfill() }
  func onTimeOut(_: Call) {}
  func providerDidReset() {}
}
