// The rules of docs/apps/encryption.md in virtual time, also against a node that withholds, replaces or repeats keys.
import 'package:meridian_client/meridian_client.dart';
import 'package:meridian_client/src/encryption.dart';
import 'package:meridian_client/src/json.dart';
import 'package:meridian_client/src/keys.dart';
import 'package:meridian_client/src/storage.dart';

import '../example/openssl.dart';
import 'check.dart';

Future<DeviceKey> newDevice() async => DeviceKey(const OpenSsl(), await const OpenSsl().generateKeyPair());

/// A call as a node keeps it, with the devices that are in it.
final class Room {
  Room(this.time);

  final FakeTime time;
  final devices = <String, CallEncryption>{};
  final known = <String, KnownDevices>{};
  final invitations = <String, Fields>{};
  List<String> outsiders = [];
  int epoch = 0;
  String? by;
  Map<String, String> sealed = {};

  /// The devices that have asked for an early key, while the call rings.
  List<Fields>? askers;

  /// The users whose keys the node does not take.
  Set<String> ignored = {};

  Encryption operator [](String user) => devices[user]!.state;

  /// Returns the key that [user] sends with.
  FrameKey sentBy(String user) => this[user].keys.singleWhere((k) => k.index == this[user].sendWith);

  Call seenBy(String user) => Call.fromJson({
    'id': 'c',
    'state': askers == null ? 'active' : 'ringing',
    'askers': askers,
    'invitations': invitations.values.toList(),
    'outsiders': outsiders,
    'key': {'epoch': epoch, 'by': by, 'sealed': sealed[user]},
  });

  Future<void> tell() {
    devices.forEach((user, device) => device.update(seenBy(user)));
    return time.pass(0);
  }

  Future<void> ring(String user) {
    invitations[user] = {'user': user, 'state': 'ringing', 'round': 1};
    return tell();
  }

  /// Returns the key of a new device that rings, and the early key that it gets.
  Future<(DeviceKey, EarlyKey?)> ask(String user) async {
    final key = await newDevice();
    askers = [
      ...?askers,
      {'user': user, 'public_key': key.publicKey},
    ];
    await ring(user);
    return (key, await openEarly(seenBy(user), key));
  }

  Future<void> join(String user, {bool strict = false, DeviceKey? key, EarlyKey? early}) async {
    key ??= await newDevice();
    askers = null;
    final at = DateTime.utc(2026, 1, 1, 0, devices.length).toIso8601String();
    invitations[user] = {'user': user, 'state': 'accepted', 'round': 1, 'public_key': key.publicKey, 'decided_at': at};
    sealed = {};
    final keyring = (key: key, known: known[user] = KnownDevices(Slot(MemoryStorage(), 'known')), strict: strict);
    devices[user] = CallEncryption(
      user,
      keyring,
      seenBy(user),
      early: early,
      publish: (body) async => put(user, Json(body)),
      changed: () {},
    );
    await tell();
  }

  Future<void> leave(String user) {
    devices.remove(user)!.stop();
    invitations.remove(user);
    sealed = {};
    return tell();
  }

  void put(String user, Json body) {
    if (ignored.contains(user) || body.integer('epoch')! <= epoch) throw const ApiException(.staleKey, 'refused');
    epoch = body.integer('epoch')!;
    by = user;
    sealed = {for (final s in body.objects('sealed', Json.new)) s.text('user')!: s.text('sealed')!};
    final early = {for (final s in body.objects('askers', Json.new)) s.text('public_key'): s.text('sealed')};
    askers = askers?.map((a) => {...a, 'sealed': early[a['public_key']]}).toList();
    devices.forEach((user, device) => device.update(seenBy(user)));
  }
}

/// Runs a test in a call whose [users] all send with the same key.
Future<void> Function() among(List<String> users, Future<void> Function(Room room, FakeTime time) test) =>
    () => FakeTime.run((time) async {
      final room = Room(time);
      for (final user in users) {
        await room.join(user, strict: user == 'strict');
      }
      await time.pass(500);
      expect(users.map((user) => room[user].status).toSet().toList(), ['on']);
      expect(users.map(room.sentBy).toSet().length, 1);
      await test(room, time);
    });

final Tests tests = {
  'only somebody who answers a ring gets the previous key, and none from before the ring': among(['a', 'b'], (
    room,
    time,
  ) async {
    final before = room.sentBy('a');
    await room.ring('c');
    await time.pass(500);
    final during = room.sentBy('a');
    await room.join('c');
    expect([room['c'].keys.contains(before), room['c'].keys.contains(during)], [false, true]);
    await room.join('guest');
    expect(room['guest'].keys.length, 1);
  }),
  'after somebody has left, the lock is away until the new key is in use': among(['a', 'b', 'c'], (room, time) async {
    final old = room.sentBy('c');
    await room.leave('c');
    await time.pass(499);
    expect([room['b'].status, room.sentBy('b') == old], ['pending', true]);
    await time.pass(1);
    expect([room['b'].status, room.sentBy('b') == old, room.sentBy('b') == room.sentBy('a')], ['on', false, true]);
  }),
  'the second device makes the key a second later if the first does not': among(['a', 'b', 'c'], (room, time) async {
    room.ignored = {'a'};
    await room.leave('c');
    await time.pass(999);
    expect(room.sealed, <String, String>{});
    await time.pass(501);
    expect([room.by, room['a'].status], ['b', 'on']);
  }),
  'without a new key it breaks after eight seconds, locks out who has left, and mends': among(['a', 'b', 'c', 'd'], (
    room,
    time,
  ) async {
    final old = room.sentBy('c');
    room.ignored = {'a', 'b', 'c'};
    await room.leave('d');
    await time.pass(7000);
    await room.leave('c'); // A further change does not put the alarm off.
    await time.pass(999);
    expect(room['a'].status, 'pending');
    await time.pass(1);
    expect(
      [room['a'].status, room['a'].reason, room['a'].plain, room.sentBy('a') == old],
      ['broken', 'noKey', false, false],
    );
    room.ignored = {};
    await time.pass(31000);
    expect([room['a'].status, room.sentBy('a') == room.sentBy('b')], ['on', true]);
  }),
  'a key that the node has sealed itself is not taken': among(['a', 'b'], (room, time) async {
    final (keys, node) = (room['b'].keys, await newDevice());
    final roster = Roster(room.seenBy('b'));
    final context = (call: 'c', epoch: ++room.epoch, digest: await roster.digest(const OpenSsl()));
    room.sealed = {
      'b': await node.seal(
        (key: randomKey(room.epoch), previous: null, early: false),
        roster.of('b')!.publicKey,
        context,
      ),
    };
    room.ignored = {'a'};
    await room.tell();
    expect([room['b'].status, room['b'].reason, room['b'].keys == keys], ['broken', 'replaced', true]);
  }),
  'an early key is used at once, and the lock stays off until the switch': among(['a'], (room, time) async {
    final (key, early) = await room.ask('b');
    final both = ['a', 'b'];
    expect([room['a'].status, room.sentBy('a') == early!.key], ['pending', true]);
    await time.pass(10000);
    expect([room['a'].status, room.epoch], ['pending', 2]);
    await room.join('b', key: key, early: early);
    expect(both.map((user) => room[user].keys.last.index).toList(), [2, 2]);
    await time.pass(200);
    expect(both.map((user) => room[user].keys.last.index).toList(), [3, 3]);
    await time.pass(299);
    for (final user in both) {
      expect([room[user].status, room.sentBy(user) == early.key], ['pending', true]);
    }
    await time.pass(1);
    for (final user in both) {
      expect([room[user].status, room[user].sendWith, room.sentBy(user) == room.sentBy('a')], ['on', 3, true]);
    }
  }),
  'an unknown device of a known user gets no early key': among(['a'], (room, time) async {
    await room.known['a']!.meet([
      Invitation.fromJson({'user': 'b', 'public_key': (await newDevice()).publicKey}),
    ]);
    final (_, early) = await room.ask('b');
    expect([early, room['a'].status], [null, 'on']);
  }),
  'an early key is replaced when its asker stops ringing': among(['a'], (room, time) async {
    final (_, early) = await room.ask('b');
    room.askers = [];
    await room.tell();
    await time.pass(500);
    expect([room['a'].status, room.sentBy('a') == early!.key], ['on', false]);
  }),
  'an early key is replaced on both sides if no key for the roster comes': among(['a'], (room, time) async {
    final (key, early) = await room.ask('b');
    room.ignored = {'a', 'b'};
    await room.join('b', key: key, early: early);
    await time.pass(8000);
    for (final user in ['a', 'b']) {
      expect([room[user].reason, room.sentBy(user) == early!.key], ['noKey', false]);
    }
  }),
  'an old key is not taken again': among(['a', 'b'], (room, time) async {
    final (epoch, sealed, old) = (room.epoch, room.sealed, room.sentBy('a'));
    await room.ring('c');
    await time.pass(500);
    room
      ..epoch = epoch
      ..sealed = sealed
      ..ignored = {'a', 'b'};
    await room.tell();
    await time.pass(1000);
    expect(room.sentBy('b') == old, false);
  }),
  'it warns for three seconds before it sends unencrypted, and a strict device never does': among(['a', 'strict'], (
    room,
    time,
  ) async {
    room.outsiders = ['a kind of a later release'];
    await room.tell();
    await time.pass(2999);
    expect([room['a'].status, room['a'].reason, room['a'].code, room['a'].plain], ['off', 'participant', null, false]);
    await time.pass(1);
    expect([room['a'].plain, room['strict'].plain], [true, false]);
    room.outsiders = [];
    await room.tell();
    expect([room['a'].status, room['a'].plain], ['on', false]);
  }),
};
