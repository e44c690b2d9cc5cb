// The format of docs/apps/encryption.md, against RFC 9180 and the vectors that all libraries share.
import 'dart:convert';
import 'dart:io';
import 'dart:typed_data';

import 'package:meridian_client/meridian_client.dart';
import 'package:meridian_client/src/hpke.dart';
import 'package:meridian_client/src/json.dart';
import 'package:meridian_client/src/keys.dart';
import 'package:meridian_client/src/storage.dart';

import '../example/openssl.dart';
import 'check.dart';

const crypto = OpenSsl();

/// Makes the same ephemeral key each time.
final class Fixed extends OpenSsl {
  const Fixed(this.pair);

  final P256KeyPair pair;

  @override
  Future<P256KeyPair> generateKeyPair() async => pair;
}

final class Broken extends OpenSsl {
  @override
  Future<Uint8List> ecdh(Uint8List privateKey, Uint8List publicKey) => throw UnimplementedError();
}

Uint8List hex(String text) =>
    Uint8List.fromList([for (var i = 0; i < text.length; i += 2) int.parse(text.substring(i, i + 2), radix: 16)]);

P256KeyPair pairOf(String private, String public) => (privateKey: hex(private), publicKey: hex(public));

final Tests tests = {
  'RFC 9180 A.3.3, the first message': () async {
    final ephemeral = pairOf(
      '6b8de0873aed0c1b2d09b8c7ed54cbf24fdf1dfc7a47fa501f918810642d7b91',
      '042224f3ea800f7ec55c03f29fc9865f6ee27004f818fcbdc6dc68932c1e52e15b'
          '79e264a98f2c535ef06745f3d308624414153b22c7332bc1e691cb4af4d53454',
    );
    final recipient = pairOf(
      'd929ab4be2e59f6954d6bedd93e638f02d4046cef21115b00cdda2acb2a4440e',
      '04423e363e1cd54ce7b7573110ac121399acbc9ed815fae03b72ffbd4c18b01836'
          '835c5a09513f28fc971b7266cfde2e96afe84bb0f266920e82c4f53b36e1a78d',
    );
    final sender = pairOf(
      '1120ac99fb1fccc1e8230502d245719d1b217fe20505c7648795139d177f0de9',
      '04a817a0902bf28e036d66add5d544cc3a0457eab150f104285df1e293b5c10eef'
          '8651213e43d9cd9086c80b309df22cf37609f58c1127f7607e85f210b2804f73',
    );
    final ct = hex('82ffc8c44760db691a07c5627e5fc2c08e7a86979ee79b494a17cc3405446ac2bdb8f265db4a099ed3289ffe19');
    final (info, aad) = (utf8.encode('Ode on a Grecian Urn'), utf8.encode('Count-0'));
    final (plain, sealed) = (utf8.encode('Beauty is truth, truth beauty'), concat([ephemeral.publicKey, ct]));
    expect(await Hpke(Fixed(ephemeral), sender).seal(plain, to: recipient.publicKey, info: info, aad: aad), sealed);
    expect(await Hpke(crypto, recipient).open(sealed, from: sender.publicKey, info: info, aad: aad), plain);
  },
  'the shared vectors': () async {
    final vectors = Json.parse(File('../scenarios/vectors.json').readAsStringSync())!;
    final pairs = {
      for (final d in vectors.objects('devices', Json.new))
        d.text('user'): (privateKey: decode(d.text('private_key')!), publicKey: decode(d.text('public_key')!)),
    };
    FrameKey? keyIn(Json? json) => json == null ? null : FrameKey(json.integer('index')!, json.text('passphrase')!);
    var compared = 0;
    for (final v in vectors.objects('calls', Json.new)) {
      final (call, name, maker) = (Call.fromJson(v.object('call')!.fields), v.text('name')!, pairs[v.text('by')]!);
      final digest = await Roster(call).digest(crypto);
      expect(
        [Roster(call).text, encode(digest), codeOf(digest)],
        ['roster', 'digest', 'code'].map(v.text).toList(),
        name,
      );
      final context = (call: call.id, epoch: v.integer('epoch')!, digest: digest);
      for (final s in v.objects('sealed', Json.new)) {
        final (own, sealed) = (DeviceKey(crypto, pairs[s.text('user')]!), s.text('sealed')!);
        final secret = (key: keyIn(v.object('key'))!, previous: keyIn(s.object('previous')), early: false);
        expect(await own.open(sealed, encode(maker.publicKey), context) == secret, true, name);
        final ephemeral = (
          privateKey: decode(s.text('ephemeral_private_key')!),
          publicKey: decode(sealed).sublist(0, 65),
        );
        expect(await DeviceKey(Fixed(ephemeral), maker).seal(secret, own.publicKey, context), sealed, name);
        compared++;
      }
    }
    expect(compared >= 3, true, 'the file has vectors');
  },
  'a key opens only as its maker sealed it': () async {
    final [alice, bob, eve] = [for (var i = 0; i < 3; i++) DeviceKey(crypto, await crypto.generateKeyPair())];
    final context = (call: 'c', epoch: 1, digest: Uint8List(32));
    final sealed = await alice.seal((key: randomKey(1), previous: null, early: false), bob.publicKey, context);
    expect((await bob.open(sealed, alice.publicKey, context))?.key.index, 1);
    expect(await eve.open(sealed, alice.publicKey, context), null);
    for (final from in [
      eve.publicKey,
      '',
      '*',
      encode([4, ...Uint8List(64)]),
    ]) {
      expect(await bob.open(sealed, from, context), null, from);
    }
    for (final other in [
      (call: 'd', epoch: 1, digest: Uint8List(32)),
      (call: 'c', epoch: 17, digest: Uint8List(32)),
      (call: 'c', epoch: 1, digest: Uint8List(32)..[0] = 1),
    ]) {
      expect(await bob.open(sealed, alice.publicKey, other), null, '$other');
    }
    for (var i = 0; i < decode(sealed).length; i++) {
      expect(await bob.open(encode(decode(sealed)..[i] ^= 1), alice.publicKey, context), null, 'byte $i');
      expect(await bob.open(encode(decode(sealed).sublist(0, i)), alice.publicKey, context), null, '$i bytes');
    }
  },
  'a device keeps its key, replaces a damaged one, and has none if its primitives fail': () async {
    final slot = Slot(MemoryStorage(), 'key');
    final first = (await DeviceKey.load(crypto, slot))!.publicKey;
    expect(await DeviceKey.load(Broken(), slot), null);
    expect((await DeviceKey.load(crypto, slot))!.publicKey, first);
    await slot.write({'private': encode(Uint8List(32)..[31] = 7), 'public': first});
    expect((await DeviceKey.load(crypto, slot))!.publicKey == first, false);
  },
};
