// The encryption of one call on this device, by the rules of docs/apps/encryption.md. It believes no claim of a node: it
// follows from the roster and from the keys that open.
import 'dart:async';
import 'dart:math';

import 'call.dart';
import 'keys.dart';
import 'value.dart';

/// Whether a call is encrypted end to end.
enum EncryptionStatus {
  /// A key is on its way.
  pending,

  /// Only the devices of those who are in the call have the key that this device sends with. Show a lock then, and
  /// only then.
  on,

  /// The call is not encrypted. Tell the user the reason.
  off,

  /// The call should be encrypted, but something is wrong with its key. Tell the user the reason.
  broken,
}

/// Why the encryption is off or broken.
enum EncryptionReason {
  /// Off: this device cannot encrypt.
  thisDevice,

  /// Off: the devices of [Encryption.users] cannot encrypt.
  device,

  /// Off: the call is being recorded.
  recording,

  /// Off: an agent is in the call.
  agent,

  /// Off: somebody without an invitation is in the call.
  participant,

  /// Off: the mesh does not pass keys on.
  mesh,

  /// Broken: a key was replaced on its way.
  replaced,

  /// Broken: there is no key for those who are in the call.
  noKey,
}

/// The encryption of a call, for the user to see and for LiveKit's SDK to follow.
final class Encryption with Value {
  const Encryption({
    required this.status,
    this.reason,
    this.users = const [],
    this.code,
    this.newDevices = const [],
    this.keys = const [],
    this.sendWith,
    this.plain = false,
  });

  final EncryptionStatus status;
  final EncryptionReason? reason;

  /// The users whose devices cannot encrypt.
  final List<String> users;

  /// The digits that people compare. They are the same on all devices, unless a key was replaced.
  final String? code;

  /// Users who come with another key than in earlier calls: on a new device, or because the key was replaced.
  final List<String> newDevices;

  /// The keys to decrypt with, oldest first.
  final List<FrameKey> keys;

  /// The index of the key to encrypt with. Until there is one, publish nothing unless [plain] is set.
  final int? sendWith;

  /// Whether to send unencrypted.
  final bool plain;

  @override
  List<Object?> get parts => [status, reason, users, code, newDevices, keys, sendWith, plain];

  @override
  String toString() => 'Encryption(${[status.name, ?reason?.name].join(', ')})';
}

/// What a device brings to the encryption of each call. `key` is null if it cannot encrypt. With `strict` it never
/// sends unencrypted.
typedef Keyring = ({DeviceKey? key, KnownDevices known, bool strict});

/// A key that the caller has given to a device that rings. The roster is the caller alone.
typedef EarlyKey = ({FrameKey key, int epoch, Roster roster});

typedef _Off = ({EncryptionReason reason, List<String> users});

/// A key with the devices that have it. The holders of a previous key that came with a newer one are unknown.
/// With `early`, devices that have only rung may have it too.
typedef _Held = ({FrameKey key, Roster? roster, bool early});

/// The newest key, with the text in which it came and the rings that went on then.
typedef _Newest = ({FrameKey key, Roster roster, bool early, int epoch, String sealed, Set<(int, String)> rings});

_Held _held(_Newest newest) => (key: newest.key, roster: newest.roster, early: newest.early);

enum _Wait { make, overdue, warning, keep }

const _switchAfter = Duration(milliseconds: 500);

/// The SDK takes long to stretch a key, which would hold up the first picture of an answered call.
const _firstPicture = Duration(milliseconds: 200);
const _turn = Duration(seconds: 1);
const _maxTurn = 4;
const _maxRetryTurns = 30;
const _overdueAfter = Duration(seconds: 8);
const _warningFor = Duration(seconds: 3);

/// A slow device may still send with the key before the previous one.
const _keptKeys = 3;
const _maxAskers = 8;

String _textOf(List<Asker> askers) => askers.map((a) => '${a.publicKey} ${a.user}\n').join();

Set<(int, String)> _ringsOf(Call call) => {
  for (final i in call.invitations)
    if (i.state == .ringing) (i.round, i.user),
};

/// Returns why a call is not encrypted, if it is not.
_Off? _whyOff(Call? call, String user, Keyring keyring) {
  if (keyring.key == null) return (reason: .thisDevice, users: const []);
  if (call == null) return null;
  final users = call.invitations.where((i) => i.isIn && i.publicKey.isEmpty).map((i) => i.user);
  if (users.contains(user)) return (reason: .mesh, users: const []);
  if (users.isNotEmpty) return (reason: .device, users: List.unmodifiable(users));
  return switch (call.outsiders.firstOrNull) {
    null => null,
    .recording => (reason: .recording, users: const []),
    .agent => (reason: .agent, users: const []),
    .participant || .unknown => (reason: .participant, users: const []),
  };
}

/// Returns the encryption of a call before this device is in it.
Encryption expected(Call? call, String user, Keyring keyring, EarlyKey? early) {
  final off = _whyOff(call, user, keyring);
  return Encryption(
    status: off == null ? .pending : .off,
    reason: off?.reason,
    users: off?.users ?? const [],
    keys: List.unmodifiable([?early?.key]),
    sendWith: early?.key.index,
    plain: off != null && !keyring.strict,
  );
}

/// Returns the early key that a call has for a device that rings, if one opens.
Future<EarlyKey?> openEarly(Call call, DeviceKey device) async {
  final sealed = call.askers.where((a) => a.publicKey == device.publicKey).firstOrNull?.sealed ?? '';
  final (roster, epoch) = (Roster(call), call.key?.epoch ?? 0);
  if (sealed.isEmpty || roster.members.length != 1) return null;
  try {
    final context = (call: call.id, epoch: epoch, digest: await roster.digest(device.crypto));
    final secret = await device.open(sealed, roster.members.single.publicKey, context);
    return secret == null ? null : (key: secret.key, epoch: epoch, roster: roster);
  } on Object {
    return null; // The app's primitives have failed.
  }
}

final class CallEncryption {
  CallEncryption(this._user, this._keyring, this._call, {EarlyKey? early, required this.publish, required this.changed})
    : _roster = Roster(_call) {
    if (early != null && early.roster.within(_roster)) _send((key: early.key, roster: null, early: true));
  }

  /// Sends the body of a new key to the mesh, and passes the resulting call to [update].
  final Future<void> Function(Map<String, Object?> body) publish;
  final void Function() changed;
  Encryption state = const Encryption(status: .pending);

  final String _user;
  final Keyring _keyring;
  Call _call;
  Roster _roster;
  String? _code;
  List<String> _newDevices = const [];
  _Newest? _newest;
  _Held? _sending;
  List<FrameKey> _keys = const [];

  /// Rosters with somebody who may have got an earlier key by answering. A node can withhold the newer key that it
  /// came with.
  final _lent = <(FrameKey, Roster)>{};

  /// The askers that may have an early key.
  List<Asker> _askers = const [];

  /// The last key that this device has made, with the askers that it was for.
  ({FrameKey key, String askers})? _offered;

  /// A key for the present roster has not opened, or none has come in time.
  EncryptionReason? _trouble;
  bool _plain = false;

  /// This device has had a key together with another.
  bool _shared = false;
  int _attempts = 0;
  bool _making = false;
  bool _stopped = false;
  Future<void> _steps = Future.value();

  /// By what they wait for, or by the key that they switch to.
  final _timers = <Object, Timer>{};

  /// Takes the next state of a call that this device is in. The status follows at once, and the keys a moment later.
  void update(Call call) {
    final next = Roster(call);
    if (next.text != _roster.text) {
      _roster = next;
      _code = null;
      _trouble = null;
      _attempts = 0;
      _cancel(.make);
      if (!_isKeyed(next)) _cancel(.overdue); // Otherwise a node could put the alarm off for ever.
    }
    _call = call;
    final roster = _roster;
    // If the app's primitives fail, no key comes, and the state says so when it is overdue.
    if (_isKeyed(roster))
      _steps = _steps.then((_) => _take(call, roster)).catchError((Object _) {}).then((_) => _review());
    _show();
  }

  void stop() {
    _stopped = true;
    for (final timer in _timers.values) {
      timer.cancel();
    }
  }

  /// Returns whether all devices of a roster have keys, and this one its own.
  bool _isKeyed(Roster roster) =>
      _keyring.key != null &&
      roster.of(_user)?.publicKey == _keyring.key?.publicKey &&
      roster.members.every((i) => i.publicKey.isNotEmpty);

  /// Returns whether only devices of the present roster can have a key.
  bool _isSafe(_Held? held) => switch (held) {
    (:final key, :final roster?, early: false) =>
      roster.within(_roster) && _lent.every((l) => l.$1 != key || l.$2.within(_roster)),
    _ => false,
  };

  /// The askers for whom the key is to be sealed. There are none unless this device is alone in a call that rings.
  List<Asker> get _asking => _call.state == .ringing && _roster.members.length == 1 ? _askers : const [];

  /// Opens the key of a call, if it is new.
  Future<void> _take(Call call, Roster roster) async {
    final device = _keyring.key!;
    final digest = await roster.digest(device.crypto);
    final askers = call.askers.isEmpty ? call.askers : await _keyring.known.plausible(call.askers.take(_maxAskers));
    if (_textOf(askers) != _textOf(_askers)) {
      _askers = askers;
      _attempts = 0;
      _cancel(.make);
    }
    if (call.key case (
      :final epoch,
      :final by,
      :final sealed?,
    ) when sealed.isNotEmpty && epoch > (_newest?.epoch ?? 0)) {
      final secret = await device.open(sealed, roster.of(by)?.publicKey ?? '', (
        call: call.id,
        epoch: epoch,
        digest: digest,
      ));
      if (secret != null) {
        _adopt((
          key: secret.key,
          roster: roster,
          early: secret.early,
          epoch: epoch,
          sealed: sealed,
          rings: _ringsOf(call),
        ), secret.previous);
      } else if (roster == _roster) {
        _trouble = .replaced;
      }
      _show();
    }
    if (roster != _roster || _code != null || _stopped) return;
    _code = codeOf(digest);
    unawaited(_meet(roster));
  }

  Future<void> _meet(Roster roster) async {
    final users = await _keyring.known.meet(roster.members.where((i) => i.user != _user));
    _newDevices = List.unmodifiable({..._newDevices, ...users});
    _show();
  }

  void _adopt(_Newest next, FrameKey? previous) {
    // The caller may have replaced the early key just before the answer.
    final lacks = _sending == null || (_newest == null && _sending!.early && _sending!.key != previous);
    if (previous != null && lacks && previous.index != next.key.index)
      _send((key: previous, roster: null, early: false));
    final sending = _sending;
    final answered =
        sending != null &&
        sending.early &&
        sending.key == (_newest?.key ?? sending.key) &&
        next.roster.members.length == 2;
    _newest = next;
    _shared |= next.roster.members.length > 1;
    if (_trouble == .noKey && next.roster == _roster) _trouble = null;
    // Nobody receives yet when a key is early, so it is used at once, and no older one after it.
    if (next.early) {
      for (final key in _keys) {
        _timers.remove(key)?.cancel();
      }
    }
    final held = _held(next);
    if (sending == null || next.early || sending.key.index == next.key.index) return _send(held);
    if (answered) {
      _after(_Wait.keep, _firstPicture, () {
        if (_newest?.key == next.key) _keep(next.key);
      });
    } else {
      _keep(next.key);
    }
    _after(next.key, _switchAfter, () {
      // A newer key may have taken the place of the one in use.
      if (_sending?.key != _newest?.key) _send(held);
    });
  }

  void _send(_Held held) {
    _sending = held;
    if (!_keys.contains(held.key)) _keep(held.key);
  }

  void _keep(FrameKey key) {
    final others = _keys.where((k) => k.index != key.index).toList();
    _keys = List.unmodifiable([
      for (final (n, k) in others.indexed)
        if (k == _sending?.key || n > others.length - _keptKeys) k,
      key,
    ]);
  }

  /// Returns how many devices of the roster came before this one.
  int get _place {
    int since(Invitation i) => i.decidedAt?.millisecondsSinceEpoch ?? 0;
    final members = _roster.members;
    final own = members.indexWhere((i) => i.user == _user);
    if (own < 0) return _maxTurn;
    final time = since(members[own]);
    return members.indexed.where((m) => since(m.$2) < time || (since(m.$2) == time && m.$1 < own)).length;
  }

  /// Waits for its turn to make a key, if the call needs one.
  void _review() {
    if (_stopped) return;
    final (newest, place, keyed) = (_newest, _place, _isKeyed(_roster));
    final askers = _textOf(_asking);
    final served = askers.isNotEmpty && _offered?.key == newest?.key && _offered?.askers == askers;
    final has = newest != null && newest.roster.text == _roster.text && (served || _isSafe(_held(newest)));
    final current =
        has &&
        (served || askers.isEmpty) &&
        _call.key?.sealed == newest.sealed &&
        (place > 0 || newest.rings.containsAll(_ringsOf(_call)));
    if (has || !keyed) {
      _cancel(.overdue);
    } else if (_trouble == null) {
      _after(_Wait.overdue, _overdueAfter, () => _trouble ??= .noKey);
    }
    if (current) _attempts = 0;
    if (current || !keyed || _trouble == .replaced) {
      _cancel(.make);
    } else if (!_making) {
      final turns = min<int>(place, _maxTurn) + min<int>((1 << min<int>(_attempts, 6)) >> 1, _maxRetryTurns);
      turns == 0 ? unawaited(_make()) : _after(_Wait.make, _turn * turns, () => unawaited(_make()));
    }
    _show();
  }

  Future<void> _make() async {
    final (call, roster, newest, asking, device) = (_call, _roster, _newest, _asking, _keyring.key!);
    _making = true;
    _attempts++;
    try {
      final epoch = max<int>(call.key?.epoch ?? 0, newest?.epoch ?? 0) + 1;
      final (key, context) = (
        randomKey(epoch),
        (call: call.id, epoch: epoch, digest: await roster.digest(device.crypto)),
      );
      Future<Map<String, String>> seal(Secret secret, String user, String publicKey) async => {
        'user': user,
        'public_key': publicKey,
        'sealed': await device.seal(secret, publicKey, context),
      };
      Future<Map<String, String>> sealFor(Invitation i) {
        final answered = newest != null && newest.rings.contains((i.round, i.user)) && newest.roster.of(i.user) == null;
        return seal((key: key, previous: answered ? newest.key : null, early: asking.isNotEmpty), i.user, i.publicKey);
      }

      final sealed = await Future.wait(roster.members.map(sealFor));
      final askers = await Future.wait(
        asking.map((a) => seal((key: key, previous: null, early: false), a.user, a.publicKey)),
      );
      _offered = (key: key, askers: _textOf(asking));
      if (!_stopped) await publish({'epoch': epoch, 'sealed': sealed, if (askers.isNotEmpty) 'askers': askers});
    } on Object {
      // Another device was first, the roster has changed, or no node answers. The review decides what follows.
    }
    _steps = _steps.then((_) {
      _making = false;
      _review();
    });
  }

  void _show() {
    if (_stopped) return;
    final newest = _newest;
    if (newest != null) {
      final rung = _roster.members.where((i) => newest.rings.contains((i.round, i.user)));
      if (rung.any((i) => newest.roster.of(i.user) == null)) _lent.add((newest.key, _roster));
    }
    final own = _call.invitationOf(_user)?.publicKey ?? '';
    final replaced = own.isNotEmpty && _keyring.key != null && own != _keyring.key?.publicKey;
    final trouble = replaced ? EncryptionReason.replaced : _trouble;
    final off = trouble == null ? _whyOff(_call, _user, _keyring) : null;
    // Somebody who has left, or has only rung, must not read on while no new key comes.
    if (_sending case final held? when trouble != null && (held.roster != null || held.early) && !_isSafe(held)) {
      _send((key: randomKey(held.key.index + ringSize ~/ 2), roster: null, early: false));
    }
    final safe = _isSafe(_sending);
    if (off == null) {
      _cancel(.warning);
      _plain &= !safe && trouble == null;
    } else if (!_keyring.strict && !_plain) {
      _shared ? _after(_Wait.warning, _warningFor, () => _plain = true) : _plain = true;
    }
    final next = Encryption(
      status: switch ((trouble, off)) {
        (_?, _) => .broken,
        (_, _?) => .off,
        _ => safe ? .on : .pending,
      },
      reason: trouble ?? off?.reason,
      users: off?.users ?? const [],
      code: off == null ? _code : null,
      newDevices: _newDevices,
      keys: _keys,
      sendWith: _sending?.key.index,
      plain: _plain,
    );
    if (next == state) return;
    state = next;
    changed();
  }

  /// Starts a timer, unless it runs.
  void _after(Object name, Duration time, void Function() action) {
    if (_stopped) return;
    _timers[name] ??= Timer(time, () {
      _timers.remove(name);
      action();
      _show();
    });
  }

  void _cancel(_Wait name) => _timers.remove(name)?.cancel();
}
