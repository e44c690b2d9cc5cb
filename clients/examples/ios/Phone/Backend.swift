// Stands for your own sign-in. The app runs while the phone is locked, so keep what these need in the Keychain with
// kSecAttrAccessibleAfterFirstUnlockThisDeviceOnly.

enum Backend {
  /// The ID of the user who is signed in.
  static var user: String { fatalError("return the ID that your sign-in has stored") }

  /// Returns the user's token. `renew` says that the mesh has refused the last one.
  static func token(renew: Bool) async throws -> String { fatalError("ask your backend") }
}
