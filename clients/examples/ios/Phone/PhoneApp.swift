// The call screen has a tile for each camera that is on. The SDK plays the audio by itself.
import CallKit
import LiveKit
import SwiftUI

@main
struct PhoneApp: App {
  @ObservedObject var phone = Phone.shared

  init() { Phone.shared.start() }

  var body: some Scene {
    WindowGroup {
      if let leg = phone.leg {
        CallScreen(leg: leg, room: leg.room)
      } else {
        Button("Call Bob") { Task { try await phone.dial("bob", video: true) } }
      }
    }
  }
}

struct CallScreen: View {
  @ObservedObject var leg: Leg
  @ObservedObject var room: Room

  var people: [Participant] { room.remoteParticipants.values.map { $0 as Participant } + [room.localParticipant] }

  var body: some View {
    VStack {
      ForEach(people) { person in
        if let track = person.firstCameraVideoTrack { SwiftUIVideoView(track, layoutMode: .fit) }
      }
      Text("Not encrypted end to end")
      HStack {
        Button(leg.muted ? "Unmute" : "Mute") { leg.setMuted(!leg.muted) }.disabled(leg.keptMuted)
        if leg.video {
          Button(leg.camera ? "Stop video" : "Start video") {
            leg.camera.toggle()
            Task { await leg.updateCamera() }
          }
        }
        Button("Hang up") { Phone.shared.request(CXEndCallAction(call: leg.call)) }
      }
    }
    .buttonStyle(.bordered)
  }
}
