// The inbox rings a running app, and reports at once when a ring or a call is over.
import Foundation

extension Phone {
  struct Message: Decodable { let id: String?; let call: Call? }

  func keepInbox() async {
    var renew = false
    while true {
      do {
        let socket = URLSession.shared.webSocketTask(
          with: try await Mesh.request("wss://\(Mesh.host)/v1/inbox?device=\(Mesh.device)", renew: renew))
        self.socket = socket
        socket.resume()
        for id in Array(ringing.keys) + [leg?.call].compactMap({ $0 }) { Task { await confirm(id) } }
        while case .string(let text) = try await socket.receive() {
          let message: Message = try Mesh.decode(Data(text.utf8))
          if let id = message.id { try await socket.send(.string(#"{"type":"ack","id":"\#(id)"}"#)) }
          if let call = message.call { learn(call) }
        }
      } catch {}
      let code = socket?.closeCode.rawValue
      if code == 4403 || code == 4410 { return } // The device was signed out, or the user erased.
      renew = code == 4401 || (socket?.response as? HTTPURLResponse)?.statusCode == 401
      socket?.cancel()
      try? await Task.sleep(for: .seconds(Double.random(in: 0.5...2)))
    }
  }
}
