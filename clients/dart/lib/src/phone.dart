import 'dart:async';

import 'account.dart';
import 'api.dart';
import 'call.dart';
import 'device.dart';
import 'encryption.dart';
import 'errors.dart';
import 'inbox.dart';
import 'json.dart';
import 'line.dart';
import 'mesh.dart';
import 'message.dart';
import 'outbox.dart';
import 'passkeys.dart';
import 'primitives.dart';
import 'push.dart';
import 'rings.dart';
import 'state.dart';
import 'storage.dart';
import 'tokens.dart';

const _maxRemembered = 100;

/// How often a guest asks whether the host has come, at most.
const _askForHost = Duration(seconds: 2);

/// One device of one user, or of a guest: its inbox, its rings and its call, as one [state].
///
/// ```dart
/// final phone = Phone(urls: [Uri.parse('https://call.example.org')], token: tokens.token, storage: storage);
/// phone.states.listen(show);
/// await phone.start();
/// await phone.call(['bob'], video: true);
/// ```
///
/// Methods that ask the mesh throw [ApiException], unless they say otherwise.
final class Phone {
  /// Makes a phone, and does not start it.
  ///
  /// * [urls] are the mesh's name, or some of its nodes. The phone learns the others from the first that answers.
  /// * [signedIn] is from [PasskeySignIn], and takes the place of [token], [user] and [deviceId].
  /// * Without it and [token] the phone is a guest's, and can only [join] meetings.
  /// * Without [user], the user's ID, the phone asks the mesh for it, and is offline while that or its database is away.
  /// * [storage] keeps the device's ID and key, the keys and nodes that it has seen, its call, and hang-ups that wait.
  ///   The default is memory.
  /// * [deviceId] is the same for the life of the installation. The default is a random one, which is stored.
  /// * Edges of [region] come first. The default is the nearest.
  /// * Without [crypto] the device cannot encrypt, and everybody in its calls is told so.
  /// * With [requireEncryption] the phone hangs up rather than send unencrypted.
  ///
  /// Throws [ArgumentError] for a wrong argument.
  Phone({
    required List<Uri> urls,
    SignedIn? signedIn,
    TokenSource? token,
    String? user,
    Storage? storage,
    String? deviceId,
    String? region,
    CryptoPrimitives? crypto,
    bool requireEncryption = false,
  }) : _mesh = Mesh(urls, tokensOf(token, signedIn), region: region, storage: storage),
       _isGuest = token == null && signedIn == null,
       _user = signedIn?.user ?? user ?? '',
       _state = PhoneState(user: signedIn?.user ?? user),
       _storage = storage ?? MemoryStorage(),
       _settings = (id: signedIn?.deviceId ?? deviceId, crypto: crypto, strict: requireEncryption) {
    if (requireEncryption && crypto == null) throw ArgumentError('needs the argument crypto', 'requireEncryption');
    if (signedIn != null && (user ?? deviceId) != null)
      throw ArgumentError('takes the place of the arguments user and deviceId', 'signedIn');
    if (deviceId == '') throw ArgumentError('is empty: leave it out to get a random one', 'deviceId');
  }

  /// The routes for history, settings, people and links.
  late final Api api = apiOf(_mesh);

  final Mesh _mesh;
  final bool _isGuest;
  final Storage _storage;
  final ({String? id, CryptoPrimitives? crypto, bool strict}) _settings;
  final _changes = StreamController<PhoneState>.broadcast();
  final _messages = StreamController<InboxMessage>.broadcast();
  final _changedUser = StreamController<User>.broadcast();
  late final _rings = Rings((call) => _endRing(call, .missed));
  late final _outbox = Outbox(_mesh, () => _user, (call) => call == null ? _show() : _learn(call));

  /// The latest state of the latest calls, oldest first.
  final _calls = <String, Call>{};
  PhoneState _state;
  PhoneStatus _status = .stopped;
  String _user;
  bool _away = false;
  EndedCall? _ended;
  Future<void>? _started;

  /// Grows when the phone stops, which ends a start that is under way.
  int _run = 0;

  /// Is set while the phone runs.
  Device? _device;
  Inbox? _inbox;
  Line? _line;

  /// Is set while a guest has a part in a meeting.
  Guest? _visit;
  int _startFailures = 0;

  /// For the next try to start, or to catch up.
  Timer? _timer;

  /// The present state.
  PhoneState get state => _state;

  /// Gives each listener the present state, and then every new one.
  late final Stream<PhoneState> states = Stream.multi((listener) {
    listener.add(_state);
    listener.onCancel = _changes.stream.listen(listener.add, onDone: listener.close).cancel;
  }, isBroadcast: true);

  /// The messages of the inbox, as for presence and missed calls.
  Stream<InboxMessage> get messages => _messages.stream;

  /// The user after each change that is made while the phone is online, on any device. [Api.me] has the state before.
  Stream<User> get settings => _changedUser.stream;

  /// Finds the nearest edge, opens the inbox and keeps it open, and returns to the call that the device was in.
  ///
  /// It does not wait for the inbox, and keeps trying without a network. It throws only if the phone has to ask for the
  /// user's ID, and the mesh refuses the token. The methods for calls start the phone themselves.
  Future<void> start() => _begin().onError<ApiException>((_, _) {}, test: (error) => error.isTemporary);

  /// Closes the inbox. It does not hang up: the next [start] returns to the call, if that comes before the mesh
  /// misses the device.
  void stop() {
    if (_status != .signedOut && _status != .erased) _shutDown(.stopped);
  }

  /// Stops the phone for good, and ends [states], [messages] and [settings].
  void dispose() {
    stop();
    _started = Future.value();
    _changes.close().ignore();
    _messages.close().ignore();
    _changedUser.close().ignore();
  }

  /// Hangs up, removes the device's push address, stops, and deletes the device's key. It never throws.
  Future<void> signOut() async {
    await start().catchError((Object _) {});
    await Future.wait([?_line?.hangUp(), unregisterPush(where: 'sign out').catchError((Object _) {})]);
    _shutDown(.signedOut);
    await _forget();
  }

  /// Tell the phone when the system reports another network.
  void networkChanged() {
    _mesh.http.reset();
    if (_device == null && _status == .offline) _begin().ignore();
    _inbox?.reconnect();
    unawaited(_outbox.flush());
  }

  /// Whether the app is in the background. Set it when that changes: contacts see it, and the phone checks its inbox.
  bool get away => _away;

  set away(bool away) {
    _away = away;
    _inbox?.away = away;
  }

  /// Lets the mesh ring this device while its app is closed. [where] names the screen, for the record of consents.
  Future<void> registerPush(PushAddress address, {String? where}) async {
    await _mesh.request('PUT', await _devicePath(), body: {...address.toJson(), 'where': ?where});
  }

  /// Removes the device's push address.
  Future<void> unregisterPush({String? where}) async {
    await _mesh.request('DELETE', await _devicePath(), query: {'where': where});
  }

  /// Asks the mesh whether the call of a [push] rings for the user now, because a push may be late and the device's
  /// clock wrong. It starts the phone, and never throws.
  Future<PushResult> handlePush(Push push) async {
    try {
      await _begin();
      if (push.user != _user) return .over;
      await _confirm(push.callId); // An app that has slept may still show a ring that is over.
    } on ApiException catch (error) {
      return push.type == .ring && error.code != .unauthorized && error.code != .signedOut ? .unknown : .over;
    }
    return _rings[push.callId] == null ? .over : .ringing;
  }

  /// Rings one or more users. It completes when the call is outgoing or has ended.
  Future<void> call(List<String> to, {bool video = false, String? metadata}) =>
      _take(.dialing, to: List.unmodifiable(to), (line) {
        final body = {'to': line.to, 'video': video, 'metadata': ?metadata, ...line.introduction};
        return _mesh.request('POST', '/v1/calls', query: {'region': _mesh.region}, body: body, once: true);
      });

  /// Asks to come into the meeting behind the [code] of a link. A guest gives a [name].
  ///
  /// It completes when the user waits or is in, which may be long if the host has not come. If the user is in the
  /// meeting on another device, it moves here.
  Future<void> join(String code, {String? name, bool muted = false}) => _take(.joining, muted: muted, (line) async {
    if (_isGuest) {
      _endVisit();
      _mesh.tokens.use(null);
    }
    final body = {'link': code, 'name': ?name, ...line.introduction};
    for (var failures = 0; !line.closed;) {
      try {
        return await _mesh.request('POST', '/v1/meeting/join', query: {'region': _mesh.region}, body: body, once: true);
      } on ApiException catch (error) {
        final early = error.code == .notStarted;
        if (!early && !(line.stage == .early && error.isTemporary)) rethrow;
        failures = early ? 0 : failures + 1;
      }
      line.stage = .early;
      _show();
      await Future<void>.delayed(spread(_askForHost) + pauseAfter(failures));
    }
    return null;
  });

  /// Brings one of [PhoneState.joinable] to this device. By default the microphone begins muted.
  Future<void> joinCall(String id, {bool? muted}) {
    id = id.toLowerCase();
    return _take(.joining, id: id, muted: muted ?? true, (line) {
      final body = {...line.introduction, 'move': true, 'keep_other_calls': true};
      return _mesh.request('POST', callPath(id, 'accept'), query: {'region': _mesh.region}, body: body, once: true);
    });
  }

  /// Asks the caller of the incoming call for a key, which then appears in the call's encryption. It is for an app
  /// that connects while it rings, whose SDK can then decrypt from the moment of the answer. It never throws.
  Future<void> prepare() async {
    final ring = _line == null ? _rings.all.firstOrNull : null;
    final publicKey = _device?.keyring.key?.publicKey;
    if (ring == null || publicKey == null || ring.record.state != .ringing) return;
    ring.asked = true;
    try {
      final answer = await _mesh.request('POST', callPath(ring.record.id, 'prepare'), body: {'public_key': publicKey});
      _learn(Call.fromJson(answer.fields));
    } on ApiException {
      // The key then comes after the answer.
    }
  }

  /// Answers the call that is incoming, or the ringing one with an [id], for which the device leaves its current call.
  ///
  /// [prepared] says that the device has connected with [IncomingCall.prepare]. If no node answers, the call goes on
  /// ringing.
  Future<void> answer({String? id, bool prepared = false}) async {
    if (_device == null) await _begin();
    final wanted = id?.toLowerCase();
    // The user may answer a push before the inbox is open.
    if (wanted != null && wanted != _line?.id && _rings[wanted] == null) await _confirm(wanted);
    if (wanted != null && wanted == _line?.id) return;
    final ring = wanted != null ? _rings[wanted] : (_line == null ? _rings.all.firstOrNull : null);
    if (ring == null) {
      throw const ApiException(
        .notRinging,
        'no such call rings',
        hint: 'it has ended, or was answered on another device',
      );
    }
    unawaited(_line?.hangUp());
    final line = _newLine(.joining, leg: ring.leg, id: ring.record.id, ring: ring);
    try {
      await line.accept({'prepared': prepared});
    } on ApiException catch (error) {
      if (!error.isTemporary) _rings.dismiss(ring.record, _user);
      line.fail(error);
      rethrow;
    }
  }

  /// Ends the current call in any phase: it declines, cancels or leaves. With the [id] of a call that rings, it
  /// declines that one, also on a phone that has not started. Without a network, the mesh is told when that is back.
  /// It never throws.
  Future<void> hangUp({String? id}) async {
    final line = _line;
    final wanted = id?.toLowerCase() ?? (line != null ? line.id : _rings.all.firstOrNull?.record.id);
    final ring = _rings[wanted];
    if (line != null && wanted == line.id) {
      if (ring != null) _rings.dismiss(ring.record, _user);
      return line.hangUp();
    }
    if (wanted == null) return;
    final body = {
      if (ring != null) ...{'device': _device?.id, 'leg': ring.leg, 'round': ?ring.record.invitationOf(_user)?.round},
    };
    final told = _outbox.add(HangUp(wanted, 'decline', body: body));
    if (ring != null) _endRing(ring.record, .left);
    await told;
  }

  /// Tell the phone when the SDK has given up on the room. The call ends here as failed, and is joinable if the others
  /// go on. It never throws.
  Future<void> connectionLost() async => _line?.drop();

  /// Sets [CurrentCall.muted]: for the user's button, for that of the system, and when the SDK reports that a host has
  /// muted the user.
  // ignore: avoid_positional_boolean_parameters
  void setMuted(bool muted) => _line?.mute(on: muted);

  /// Returns a new connection to the current call, at the best edge that answers, for an SDK that has lost its edge.
  Future<Connection> reconnect() async => _held.reconnect();

  /// Rings more users into the current call, or some again.
  Future<void> invite(List<String> to) async => _held.act('invite', {'to': to});

  /// Raises the user's hand.
  Future<void> raiseHand() async => _held.act('raise');

  /// Lowers the user's own hand, or as a host those of [users].
  Future<void> lowerHand({List<String>? users}) async => _held.act('lower', {'users': ?users});

  /// As a host, lets in some of those who wait, or all.
  Future<void> admit({List<String>? users}) async => _held.act('admit', {'users': ?users});

  /// As a host, puts people out of the call, or turns them away from its waiting room.
  Future<void> remove(List<String> users) async => _held.act('remove', {'users': users});

  /// As a host, mutes some people, or all but the hosts. With [keep] they cannot unmute until [allowUnmute].
  Future<void> mute({List<String>? users, bool keep = false}) async =>
      _held.act('mute', {'users': ?users, 'keep': keep});

  /// As a host, lets some people unmute again, or all.
  Future<void> allowUnmute({List<String>? users}) async => _held.act('allow', {'users': ?users});

  /// As a host, makes other users hosts too.
  Future<void> promote(List<String> users) async => _held.act('promote', {'users': users});

  /// As a host, lets nobody else in, and turns away those who wait.
  Future<void> lock() async => _held.act('lock');

  /// As a host, lets people ask to come in again.
  Future<void> unlock() async => _held.act('unlock');

  /// As a host, ends the call for everybody.
  Future<void> endForAll() async => _held.act('end');

  Line get _held => switch (_line) {
    final line? when line.held => line,
    _ => throw const ApiException(.notInCall, 'this device is in no call', hint: 'start, answer or join one first'),
  };

  Device _stored() => Device(_storage, _isGuest ? 'meridian.guest' : 'meridian.user.$_user');

  /// Is [start], but also throws if the phone could not learn the user's ID for now.
  Future<void> _begin() => _started ??= _open(_run);

  Future<void> _open(int run) async {
    _timer?.cancel();
    _mesh.active = true;
    final located = _mesh.locate();
    if (!_isGuest && _user.isEmpty) await _identify(run);
    final device = _stored();
    await device.load(id: _settings.id, crypto: _settings.crypto, strict: _settings.strict);
    final (kept, unsent) = await (device.keptCall(), device.outbox.read()).wait;
    if (run != _run) return;
    _device = device;
    _outbox.open(device.outbox, unsent);
    final guest = _isGuest ? kept?.guest : null;
    if (guest != null) _becomeGuest(guest);
    if (kept != null && (!_isGuest || guest != null))
      _newLine(.joining, leg: kept.leg, id: kept.id, muted: kept.muted).held = true;
    await located;
    if (run != _run) return;
    unawaited(_outbox.flush());
    if (!_isGuest || (guest != null && _line?.id == kept?.id)) _openInbox(device);
  }

  /// Asks the mesh for the user's ID. If it cannot tell now, the phone is offline and starts again later.
  Future<void> _identify(int run) async {
    try {
      _user = (await api.me()).id;
      _startFailures = 0;
    } on ApiException catch (error) {
      if (run != _run) rethrow;
      if (error.isTemporary) {
        _started = null;
        _status = .offline;
        _timer = Timer(pauseAfter(_startFailures++), () => _begin().ignore());
        _show();
      } else {
        _shutDown(_status == .offline && error.code == .unauthorized ? .signedOut : .stopped);
      }
      rethrow;
    }
  }

  void _becomeGuest(Guest guest) {
    _visit = guest;
    _user = guest.user;
    _mesh.tokens.use(guest.token);
  }

  /// Ends a guest's part in a meeting. The phone can join the next.
  void _endVisit() {
    _closeInbox(.stopped);
    _visit = null;
    _calls.clear();
  }

  /// A guest's token ends with its call.
  void _guestTokenEnded() {
    _calls.clear();
    _line?.close(.ended);
    _show();
  }

  void _openInbox(Device device) {
    _inbox?.stop();
    _status = .offline;
    _inbox = Inbox(_mesh, device.id, away: _away, onMessage: _receive, onState: _inboxChanged);
    _show();
  }

  void _closeInbox(PhoneStatus status) {
    _inbox?.stop();
    _inbox = null;
    _timer?.cancel();
    _status = status;
  }

  void _shutDown(PhoneStatus status) {
    final line = _line;
    _run++;
    _closeInbox(status);
    _outbox.stop();
    _rings.clear();
    _calls.clear();
    _visit = null;
    _mesh.active = false;
    _line = null;
    _device = null;
    _started = status == .stopped && !_changes.isClosed ? null : Future.value();
    line?.close(.left);
    _show();
  }

  Future<void> _forget() => _stored().forget();

  void _inboxChanged(InboxState state) {
    if (state == .signedOut || state == .erased) {
      if (_isGuest) return _guestTokenEnded();
      _shutDown(state == .erased ? .erased : .signedOut);
      return unawaited(_forget());
    }
    _status = state == .open ? .online : .offline;
    _show();
    if (state == .open) unawaited((_outbox.flush(), _mesh.refresh()).wait);
    if (state != .closed) unawaited(_catchUp()); // After a refusal, its answer tells whether the token is the cause.
  }

  /// Learns what has happened while the inbox was closed. The inbox does not repeat what this device has acknowledged
  /// before a restart.
  Future<void> _catchUp([int failures = 0]) async {
    final inbox = _inbox;
    _timer?.cancel();
    final before = {
      ..._rings.all.map((r) => r.record.id),
      ..._state.joinable.map((c) => c.id),
      if (_line case Line(held: true, :final id?)) id,
    };
    try {
      final calls = (await api.history(live: true)).calls;
      if (inbox != _inbox) return;
      calls.reversed.forEach(_learn);
      await Future.wait(before.difference({for (final c in calls) c.id}).map((id) => _confirm(id, notLive: true)));
    } on ApiException catch (error) {
      if (inbox != _inbox) return;
      if (error.code != .unauthorized) {
        _timer?.cancel();
        if (_status == .online) _timer = Timer(pauseAfter(failures + 2), () => unawaited(_catchUp(failures + 1)));
      } else if (_isGuest) {
        _guestTokenEnded();
      } else if (_line?.connection == null) {
        _shutDown(.signedOut); // A call goes on without the user's token.
      }
    }
  }

  /// Asks for the state of one call. A call that the mesh does not know is over, and so is the ring of a call that is
  /// [notLive], even if the database cannot say how it ended.
  Future<void> _confirm(String id, {bool notLive = false}) async {
    try {
      _learn(await api.call(id));
    } on ApiException catch (error) {
      final unknown = error.code == .noCall || error.code == .invalid;
      if (!unknown && !(notLive && error.code == .databaseAway)) rethrow;
      _calls.remove(id);
      if (_rings[id] case final ring?) _endRing(ring.record, .missed);
      if (_line case final line? when unknown && line.held && line.id == id) line.close(.ended);
      _show();
    }
  }

  void _receive(Json json) {
    if (json.object('settings') case final user?) return _changedUser.add(User.fromJson(user.fields));
    final message = InboxMessage.fromJson(json.fields);
    if (message case CallMessage(:final call)) {
      final ms = json.integer('rings_for_ms');
      _learn(call, ringsFor: ms == null ? null : Duration(milliseconds: ms));
      if ((_rings[call.id], json.object('prepare')) case (final ring?, final prepare?))
        unawaited(_takeConnection(ring, prepare));
    }
    _messages.add(message);
  }

  Future<void> _takeConnection(Ring ring, Json prepare) async {
    ring.prepare = await _mesh.connectionIn(prepare);
    _show();
  }

  /// Takes a state of any call of the user.
  void _learn(Call next, {Duration? ringsFor}) {
    if (_device == null) return;
    final call = _remember(next.recordingsToken == null ? next : Call.fromJson(next.toJson()));
    if (call.invitationOf(_user) case final own? when own.state == .ringing && !_outbox.ends(call, own)) {
      _rings.add(call, own, ringsFor);
    } else if (_rings[call.id] != null) {
      _endRing(call, endReason(call, _user, taken: false));
    }
    _line?.id == call.id ? _line?.update(call) : unawaited(_takeEarlyKey(call));
    _show();
  }

  /// Returns the latest state of the call.
  Call _remember(Call next) {
    final call = newer(_calls.remove(next.id), next);
    _calls[call.id] = call;
    if (_calls.length > _maxRemembered) _calls.remove(_calls.keys.first);
    return call;
  }

  Future<void> _takeEarlyKey(Call call) async {
    final (ring, key) = (_rings[call.id], _device?.keyring.key);
    if (ring == null || !ring.asked || key == null) return;
    final early = await openEarly(call, key);
    if (early == null || early.epoch <= (ring.early?.epoch ?? 0)) return;
    ring.early = early;
    _show();
  }

  void _endRing(Call call, EndReason reason) {
    if (_line == null && _rings.all.firstOrNull?.record.id == call.id) _ended = EndedCall(reason, record: call);
    _rings.dismiss(call, _user);
    _show();
  }

  /// Takes a call by a [request], which returns null if the user has hung up before.
  Future<void> _take(
    Stage stage,
    Future<Json?> Function(Line line) request, {
    String? id,
    List<String> to = const [],
    bool muted = false,
  }) async {
    final device = _device ?? await _running();
    if (_line != null) throw const ApiException(.inCall, 'this device is in a call', hint: 'hang up first');
    final line = _newLine(stage, leg: randomId(), id: id, to: to, muted: muted, record: _calls[id]);
    try {
      if (!_outbox.isEmpty) await _outbox.flush(); // Whom the user has hung up on would be busy.
      final answer = line.closed ? null : await request(line);
      if (answer == null) return;
      if ((answer.text('guest'), answer.text('guest_token')) case (final user?, final token?)) {
        if (line.closed) return await _outbox.add(HangUp(answer.text('id'), 'leave', token: token));
        _becomeGuest((user: user, token: token));
        _openInbox(device);
      }
      await line.begin(answer, _calls[answer.text('id')]);
    } on Object catch (error) {
      if (error case ApiException(
        code: .unreachable || .unavailable || .inProgress,
      ) when !_isGuest && (line.closed || stage == .dialing))
        line.retract();
      line.fail(error);
      rethrow;
    }
  }

  Line _newLine(
    Stage stage, {
    required String? leg,
    String? id,
    List<String> to = const [],
    bool muted = false,
    Ring? ring,
    Call? record,
  }) {
    final device = _device ?? (throw _notRunning);
    final owner = (mesh: _mesh, device: device, user: () => _user, changed: _show, tell: _tell, ended: _lineEnded);
    final line = _line = Line(owner, stage, leg: leg, id: id, to: to, muted: muted, ring: ring, record: record);
    _show();
    return line;
  }

  Future<void> _tell(String? id, String verb, Map<String, Object?> body) =>
      _outbox.add(HangUp(id, verb, body: body, token: _visit?.token));

  void _lineEnded(Line line, EndedCall end) {
    if (_line != line) return;
    _line = null;
    _ended = end;
    // The inbox may not have said yet that the ring was answered.
    if (_rings[line.id] case final ring? when line.held && end.record?.invitationOf(_user)?.state != .ringing)
      _rings.dismiss(ring.record, _user);
    if (end.record case final record?) {
      // A line that the mesh has ended by a refusal has only a record from before.
      if (end.reason == .ended && (record.invitationOf(_user)?.isIn ?? false)) {
        _calls.remove(record.id);
      } else if (line.held) {
        _remember(record);
      }
    }
    _show();
  }

  List<Call> _joinable() => [
    for (final call in _calls.values)
      if (call.invitationOf(_user) case final own? when own.isIn || own.dropped)
        if (call.state == .active && call.id != _line?.id && !_outbox.ends(call, own)) call,
  ]..sort((a, b) => b.id.compareTo(a.id));

  static const _notRunning = ApiException(.signedOut, 'the phone has stopped', hint: 'sign in, and make a new Phone');

  Future<Device> _running() async {
    await _begin();
    return _device ?? (throw _notRunning);
  }

  Future<String> _devicePath() async => '/v1/devices/${Uri.encodeComponent((await _running()).id)}';

  void _show() {
    final joinable = _joinable();
    if (_visit != null && _line == null && joinable.isEmpty) _endVisit();
    _device?.keepCall(switch (_line) {
      Line(:final id?, :final leg, :final muted) when !_isGuest || _visit != null => (
        id: id,
        leg: leg,
        muted: muted,
        guest: _visit,
      ),
      _ => null,
    });
    final rings = _rings.all.where((r) => r.record.id != _line?.id).toList();
    final ring = _line == null && rings.isNotEmpty ? rings.removeAt(0) : null;
    final next = PhoneState(
      status: _status,
      user: _user.isEmpty ? null : _user,
      call: ring == null
          ? _line?.view
          : IncomingCall(
              record: ring.record,
              prepare: ring.prepare,
              encryption: expected(ring.record, _user, _device!.keyring, ring.early),
            ),
      waiting: List.unmodifiable(rings.map((r) => r.record)),
      joinable: List.unmodifiable(joinable),
      ended: _ended,
    );
    if (next == _state) return;
    _state = next;
    if (!_changes.isClosed) _changes.add(next);
  }
}
