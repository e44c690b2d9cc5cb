// The HPKE of docs/apps/encryption.md#protocol, with CryptoKit of iOS 17. The app does not use it yet.
import CryptoKit
import Foundation

typealias PublicKey = P256.KeyAgreement.PublicKey // public_key is the base64url of its x963Representation

struct DeviceKey {
  static let suite = HPKE.Ciphersuite(kem: .P256_HKDF_SHA256, kdf: .HKDF_SHA256, aead: .AES_GCM_128)
  let own: P256.KeyAgreement.PrivateKey // keep it in the Keychain

  static func info(call: UUID, epoch: Int, roster lines: [String]) -> Data {
    let digest = SHA256.hash(data: Data(("meridian roster 1\n" + lines.sorted().joined()).utf8))
    return Data("meridian call key 1\n\(call.uuidString.lowercased())\n\(epoch)\n".utf8) + Data(digest)
  }

  func seal(_ plain: Data, to recipient: PublicKey, info: Data) throws -> Data {
    var sender = try HPKE.Sender(recipientKey: recipient, ciphersuite: Self.suite, info: info, authenticatedBy: own)
    let cipherText = try sender.seal(plain)
    return sender.encapsulatedKey + cipherText
  }

  func open(_ sealed: Data, from maker: PublicKey, info: Data) throws -> Data {
    var recipient = try HPKE.Recipient(
      privateKey: own, ciphersuite: Self.suite, info: info, encapsulatedKey: Data(sealed.prefix(65)),
      authenticatedBy: maker)
    return try recipient.open(sealed.dropFirst(65))
  }
}
