// Requests to the calls API. The token is renewed when the mesh refuses it, and not by the phone's clock.
import Foundation

struct Call: Decodable {
  struct Invitation: Decodable {
    let user, state: String
    let name, leftAt, leg: String?
    let round: Int?
    let keptMuted: Bool?
  }
  let id: UUID
  let from, state: String
  let video: Bool
  let version: Int
  let invitations: [Invitation]
  let serverUrl, participantToken: String?

  var own: Invitation? { invitations.first { $0.user == Backend.user } }
}

struct Refusal: Decodable, Error { let code, error, hint: String }
struct Empty: Decodable {}

enum Mesh {
  static let host = "call.example.org"

  static let device = UserDefaults.standard.string(forKey: "device") ?? {
    let id = UUID().uuidString
    UserDefaults.standard.set(id, forKey: "device")
    return id
  }()

  static func decode<T: Decodable>(_ data: Data) throws -> T {
    let decoder = JSONDecoder()
    decoder.keyDecodingStrategy = .convertFromSnakeCase
    return try decoder.decode(T.self, from: data)
  }

  static func request(_ url: String, renew: Bool = false) async throws -> URLRequest {
    var request = URLRequest(url: URL(string: url)!, cachePolicy: .reloadIgnoringLocalCacheData, timeoutInterval: 8)
    let token = try await Backend.token(renew: renew) // yours, like Backend.user
    request.setValue("Bearer \(token)", forHTTPHeaderField: "Authorization")
    return request
  }

  static func send<T: Decodable>(
    _ method: String, _ path: String, _ body: [String: Any]? = nil, renew: Bool = false
  ) async throws -> T {
    var request = try await request("https://\(host)\(path)", renew: renew)
    request.httpMethod = method
    request.httpBody = try body.map { try JSONSerialization.data(withJSONObject: $0) }
    let (data, response) = try await URLSession.shared.data(for: request)
    let status = (response as! HTTPURLResponse).statusCode
    if status == 401 && !renew { return try await send(method, path, body, renew: true) }
    if status >= 300 { throw try decode(data) as Refusal }
    return try decode(data)
  }
}
