// The storage has to be readable while the phone is locked, and must not be restored onto another device.
import 'package:flutter_secure_storage/flutter_secure_storage.dart';
import 'package:meridian_client/meridian_client.dart';

import 'backend.dart';
import 'crypto.dart';

class Keychain implements Storage {
  static const _items = FlutterSecureStorage(
    iOptions: IOSOptions(accessibility: KeychainAccessibility.first_unlock_this_device),
  );

  @override
  Future<String?> read(String name) => _items.read(key: name);

  @override
  Future<void> write(String name, String value) => _items.write(key: name, value: value);

  @override
  Future<void> delete(String name) => _items.delete(key: name);
}

final phone = Phone(
  urls: [Uri.parse('https://call.example.org')],
  token: getToken,
  storage: Keychain(),
  crypto: WebCrypto(),
);
