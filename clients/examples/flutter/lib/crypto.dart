// Dart has no cryptography of its own. webcrypto wraps BoringSSL.
import 'dart:typed_data';

import 'package:meridian_client/meridian_client.dart';
import 'package:webcrypto/webcrypto.dart';

class WebCrypto implements CryptoPrimitives {
  @override
  Future<P256KeyPair> generateKeyPair() async {
    final (:privateKey, :publicKey) = await EcdhPrivateKey.generateKey(EllipticCurve.p256);
    return (privateKey: await privateKey.exportPkcs8Key(), publicKey: await publicKey.exportRawKey());
  }

  @override
  Future<Uint8List> ecdh(Uint8List privateKey, Uint8List publicKey) async {
    final own = await EcdhPrivateKey.importPkcs8Key(privateKey, EllipticCurve.p256);
    return own.deriveBits(256, await EcdhPublicKey.importRawKey(publicKey, EllipticCurve.p256));
  }

  @override
  Future<Uint8List> sha256(Uint8List data) => Hash.sha256.digestBytes(data);

  @override
  Future<Uint8List> hmacSha256(Uint8List key, Uint8List data) async =>
      (await HmacSecretKey.importRawKey(key, Hash.sha256)).signBytes(data);

  @override
  Future<Uint8List> encrypt(Uint8List plain, {required key, required nonce, required aad}) async =>
      (await AesGcmSecretKey.importRawKey(key)).encryptBytes(plain, nonce, additionalData: aad);

  @override
  Future<Uint8List> decrypt(Uint8List sealed, {required key, required nonce, required aad}) async =>
      (await AesGcmSecretKey.importRawKey(key)).decryptBytes(sealed, nonce, additionalData: aad);
}
