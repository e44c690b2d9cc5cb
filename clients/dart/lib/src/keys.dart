// The format of docs/apps/encryption.md: a device's key, the roster of a call with its code, and the sealing of a call's key.
import 'dart:convert';
import 'dart:typed_data';

import 'call.dart';
import 'hpke.dart';
import 'primitives.dart';
import 'storage.dart';
import 'value.dart';

const _keyBytes = 32;
const _maxKnownDevices = 2000;

/// The number of keys in the key ring of LiveKit's SDKs.
const ringSize = 16;

String encode(List<int> bytes) => base64Url.encode(bytes).replaceAll('=', '');

Uint8List decode(String text) => base64Url.decode(base64Url.normalize(text));

/// A key for the key provider of LiveKit's SDK: `setSharedKey(passphrase, keyIndex: index)`.
final class FrameKey with Value {
  const FrameKey(this.index, this.passphrase);

  final int index;
  final String passphrase;

  @override
  List<Object?> get parts => [index, passphrase];

  @override
  String toString() => 'FrameKey($index)';
}

FrameKey randomKey(int index) => FrameKey(index % ringSize, encode(randomBytes(_keyBytes)));

/// What a device finds in a sealed key. With `early`, devices that ring have the key too, which a caller that has
/// restarted learns from this.
typedef Secret = ({FrameKey key, FrameKey? previous, bool early});

/// What binds a sealed key to its call, its epoch and its roster.
typedef KeyContext = ({String call, int epoch, Uint8List digest});

/// Those who are in a call.
final class Roster {
  Roster(Call call) : members = call.invitations.where((i) => i.isIn).toList();

  final List<Invitation> members;
  late final _lines = [for (final i in members) '${i.publicKey} ${encode(utf8.encode(i.user))}\n']..sort();
  late final String text = _lines.join();

  /// Returns whether every device of this roster is in [other].
  bool within(Roster other) => other._lines.toSet().containsAll(_lines);

  Invitation? of(String? user) => members.where((i) => i.user == user).firstOrNull;

  Future<Uint8List> digest(CryptoPrimitives crypto) => crypto.sha256(utf8.encode('meridian roster 1\n$text'));
}

/// Returns the thirty digits that people compare.
String codeOf(Uint8List digest) => [
  for (var at = 0; at < 30; at += 5)
    '${digest.sublist(at, at + 5).fold(0, (sum, b) => sum * 256 + b) % 100000}'.padLeft(5, '0'),
].join(' ');

final class DeviceKey {
  DeviceKey(this.crypto, P256KeyPair pair) : publicKey = encode(pair.publicKey), _hpke = Hpke(crypto, pair);

  /// Returns the key in [slot], or else a new one, which it keeps there. It returns null if [crypto] does not work.
  static Future<DeviceKey?> load(CryptoPrimitives crypto, Slot slot) async {
    if (await slot.read() case {'private': final String private, 'public': final String public}) {
      final kept = await _working(crypto, () async => (privateKey: decode(private), publicKey: decode(public)));
      if (kept != null) return DeviceKey(crypto, kept);
    }
    final made = await _working(crypto, crypto.generateKeyPair);
    if (made == null) return null;
    await slot.write({'private': encode(made.privateKey), 'public': encode(made.publicKey)});
    return DeviceKey(crypto, made);
  }

  /// Returns a key pair if it opens what was sealed for it.
  static Future<P256KeyPair?> _working(CryptoPrimitives crypto, Future<P256KeyPair> Function() get) async {
    try {
      final pair = await get();
      final (hpke, text) = (Hpke(crypto, pair), Uint8List(1));
      await hpke.open(
        await hpke.seal(text, to: pair.publicKey, info: text),
        from: pair.publicKey,
        info: text,
      );
      return pair;
    } on Object {
      return null;
    }
  }

  final CryptoPrimitives crypto;
  final String publicKey;
  final Hpke _hpke;

  /// Seals a secret for the device with the public key [to].
  Future<String> seal(Secret secret, String to, KeyContext context) async {
    final plain = Uint8List.fromList([
      ...decode(secret.key.passphrase),
      if (secret.previous case final previous?) ...[
        previous.index,
        ...decode(previous.passphrase),
      ] else if (secret.early)
        1,
    ]);
    return encode(await _hpke.seal(plain, to: decode(to), info: _infoOf(context)));
  }

  /// Opens what the device with the public key [from] has sealed for this one. It returns null if anything differs
  /// from what that device saw.
  Future<Secret?> open(String sealed, String from, KeyContext context) async {
    final Uint8List plain;
    try {
      plain = await _hpke.open(decode(sealed), from: decode(from), info: _infoOf(context));
    } on Object {
      return null; // Packages throw errors as well as exceptions for a wrong tag or point.
    }
    final (early, hasPrevious) = (plain.length == _keyBytes + 1, plain.length == 2 * _keyBytes + 1);
    if (plain.length != _keyBytes && !early && !hasPrevious) return null;
    return (
      key: FrameKey(context.epoch % ringSize, encode(plain.sublist(0, _keyBytes))),
      previous: hasPrevious ? FrameKey(plain[_keyBytes] % ringSize, encode(plain.sublist(_keyBytes + 1))) : null,
      early: early,
    );
  }

  static Uint8List _infoOf(KeyContext context) =>
      concat([utf8.encode('meridian call key 1\n${context.call.toLowerCase()}\n${context.epoch}\n'), context.digest]);
}

/// The public keys that this device has seen of each user, newest first.
final class KnownDevices {
  KnownDevices(this._slot);

  final Slot _slot;
  Future<void> _last = Future.value();

  /// Remembers the keys of [members], and returns the users who were known only by other keys. Guests are new in
  /// every call, and are left out.
  Future<List<String>> meet(Iterable<Invitation> members) {
    final result = _last.then((_) => _meet(members));
    _last = result;
    return result;
  }

  /// Returns the devices that are known, or whose users are not. It remembers nothing.
  Future<List<Asker>> plausible(Iterable<Asker> devices) async {
    final known = await _read();
    final users = {for (final (user, _) in known) user};
    return devices.where((d) => known.contains((d.user, d.publicKey)) || !users.contains(d.user)).toList();
  }

  Future<Set<(String, String)>> _read() async {
    final kept = await _slot.read();
    return {
      for (final entry in kept is List<Object?> ? kept : const <Object?>[])
        if (entry case [final String user, final String key]) (user, key),
    };
  }

  Future<List<String>> _meet(Iterable<Invitation> members) async {
    final known = await _read();
    final unknown = members.where((i) => !i.guest).map((i) => (i.user, i.publicKey)).toSet().difference(known);
    if (unknown.isEmpty) return const [];
    await _slot.write([
      for (final (user, key) in {...unknown, ...known}.take(_maxKnownDevices)) [user, key],
    ]);
    return unknown.map((entry) => entry.$1).where({for (final (user, _) in known) user}.contains).toList();
  }
}
