// The call that this device has taken, from the request that takes it to its end.
import 'dart:async';

import 'call.dart';
import 'device.dart';
import 'edges.dart';
import 'encryption.dart';
import 'errors.dart';
import 'inbox.dart';
import 'json.dart';
import 'mesh.dart';
import 'rings.dart';
import 'state.dart';

/// Where a line stands until it has a connection.
enum Stage { dialing, joining, early, waiting }

/// `user` is a function because a guest has an ID only after joining. `tell` sends a hang-up until a node
/// confirms it, and completes after the first try. `ended` is called once.
typedef LineOwner = ({
  Mesh mesh,
  Device device,
  String Function() user,
  void Function() changed,
  Future<void> Function(String? id, String verb, Map<String, Object?> body) tell,
  void Function(Line line, EndedCall end) ended,
});

final class Line {
  /// A line that answers a [ring] shows that ring's call from its first state.
  Line(
    this._owner,
    this.stage, {
    required this.leg,
    this.id,
    this.to = const [],
    this.muted = false,
    Ring? ring,
    Call? record,
  }) : prepare = ring?.prepare,
       _early = ring?.early,
       _record = record ?? ring?.record;

  final List<String> to;
  final Connection? prepare;
  Stage stage;
  bool muted;

  /// Is null if the stored call has none.
  final String? leg;

  /// Is null until the mesh has named the call.
  String? id;
  Connection? connection;
  bool closed = false;

  /// The mesh has given the call, or a place in its waiting room, to this device.
  bool held = false;

  final LineOwner _owner;
  final EarlyKey? _early;
  Call? _record;

  /// How the mesh named this device when it gave it the call.
  String? _tag;
  CallEncryption? _encryption;
  bool _connecting = false;
  int _failures = 0;
  Timer? _timer;

  Mesh get _mesh => _owner.mesh;

  CurrentCall get view {
    final encryption = _encryption?.state ?? expected(_record, _owner.user(), _owner.device.keyring, _early);
    return switch ((stage, _record, connection)) {
      (_, final record?, final connection?) when record.state == .ringing => OutgoingCall(
        record: record,
        connection: connection,
        encryption: encryption,
        muted: muted,
      ),
      (_, final record?, final connection?) => ActiveCall(
        record: record,
        connection: connection,
        encryption: encryption,
        muted: muted,
      ),
      (.waiting, final record?, _) => WaitingCall(record: record, encryption: encryption, muted: muted),
      (.dialing, _, _) => DialingCall(to: to, encryption: encryption, muted: muted),
      (.early, _, _) => EarlyCall(encryption: encryption, muted: muted),
      _ => JoiningCall(record: _record, prepare: prepare, encryption: encryption, muted: muted),
    };
  }

  /// What a request that takes a call says of this device.
  Map<String, Object?> get introduction => {
    'device': _owner.device.id,
    'leg': ?leg,
    'public_key': ?_owner.device.keyring.key?.publicKey,
  };

  /// Takes the answer to a request that starts, accepts or joins the call. [latest] is the same call from the inbox,
  /// which may have been faster.
  Future<void> begin(Json answer, [Call? latest]) async {
    final call = Call.fromJson(answer.fields);
    final wasHeld = held;
    id = call.id;
    held = true;
    _tag ??= call.invitationOf(_owner.user())?.deviceTag;
    if (closed) return wasHeld ? null : _tell('leave'); // The user hung up before the answer came.
    _connecting = true;
    update(latest == null ? call : newer(call, latest));
    if (closed) return;
    connection = await _mesh.connectionIn(answer) ?? connection;
    _connecting = false;
    update(_record!);
  }

  /// Accepts the call. The device that has it may ask again, and gets a new token. Throws [ApiException].
  Future<void> accept([Map<String, Object?> options = const {'keep_other_calls': true}]) async => begin(
    await _mesh.request(
      'POST',
      callPath(id!, 'accept'),
      query: {'region': _mesh.region},
      body: {...introduction, ...options},
    ),
  );

  /// Returns a new connection, at the best edge that answers. Throws [ApiException].
  Future<Connection> reconnect() async {
    if (connection == null)
      throw const ApiException(
        .notInCall,
        'the call has no connection yet',
        hint: 'wait until it is outgoing or active',
      );
    try {
      await accept();
    } on ApiException catch (error) {
      if (!error.isTemporary) fail(error);
      rethrow;
    }
    final given = connection!;
    final present = given.edges.where((e) => e.url == given.url).firstOrNull?.base ?? given.url;
    final ready = await firstReady(_mesh.http, [present, ...given.edges.map((e) => e.base)]);
    final url = ready == present ? given.url : given.edges.where((e) => e.base == ready).firstOrNull?.url;
    if (closed) throw const ApiException(.ended, 'the call has ended');
    final next = connection = Connection(url: url ?? given.url, token: given.token, edges: given.edges);
    _owner.changed();
    return next;
  }

  /// Takes a state of the call, and ends the line if the call is over for this device.
  void update(Call call) {
    if (closed) return;
    final record = _record = newer(_record, call);
    final user = _owner.user();
    final own = record.invitationOf(user);
    if (!held) return _owner.changed(); // The answer to the request decides.
    if (own == null || (own.state != .waiting && !own.isIn)) return close(endReason(record, user, taken: true));
    if (_isReplaced(own)) return close(.answeredElsewhere, moved: true);
    muted |= own.keptMuted;
    if (own.state == .waiting) {
      stage = .waiting;
    } else {
      _encrypt(record, user);
      if (connection == null) _connect();
    }
    if (!closed) _owner.changed();
  }

  void mute({required bool on}) {
    muted = on || (_record?.invitationOf(_owner.user())?.keptMuted ?? false);
    _owner.changed();
  }

  /// Sends a request about the call, and takes its result. Throws [ApiException].
  Future<void> act(String verb, [Map<String, Object?>? body]) async {
    final answer = await _mesh.request(
      verb == 'key' ? 'PUT' : 'POST',
      callPath(id!, verb),
      body: body,
      once: verb == 'invite',
    );
    update(Call.fromJson(answer.fields));
  }

  /// Leaves, cancels or declines. A device that does not hold the call must not end it for one that does.
  Future<void> hangUp([EndReason reason = .left]) async {
    final told = closed || id == null ? null : _tell(held ? 'leave' : 'decline');
    close(reason);
    await told;
  }

  /// Leaves so that the user can come back.
  Future<void> drop() async {
    if (!held || leg == null || closed) return hangUp(.failed);
    final told = _tell('leave', dropped: true);
    close(.failed);
    await told;
  }

  /// Takes back a request whose answer was lost, in case it has reached the mesh.
  void retract() => unawaited(_tell('leave'));

  void fail(Object cause) {
    final error = cause is ApiException ? cause : null;
    close(
      switch (error?.code) {
        .answeredElsewhere => .answeredElsewhere,
        .removed => .removed,
        .ended || .noCall => .ended,
        .notRinging => held ? .ended : .missed,
        _ => .failed,
      },
      error: error,
      moved: held && error?.code == .answeredElsewhere,
    );
  }

  /// Ends the line on this device only.
  void close(EndReason reason, {ApiException? error, bool moved = false}) {
    if (closed) return;
    closed = true;
    _timer?.cancel();
    _encryption?.stop();
    _owner.ended(this, EndedCall(reason, record: _record, error: error, moved: moved));
  }

  /// A leg is optional in the API, so the device that has taken the call may have none.
  bool _isReplaced(Invitation own) => own.leg != null ? own.leg != leg : _tag != null && own.deviceTag != _tag;

  void _encrypt(Call record, String user) {
    final keyring = _owner.device.keyring;
    final encryption = _encryption ??= CallEncryption(
      user,
      keyring,
      record,
      early: _early,
      publish: (body) => act('key', body),
      changed: _owner.changed,
    );
    encryption.update(record);
    if (keyring.strict && encryption.state.status == .off) unawaited(hangUp(.unencrypted));
  }

  /// Gets the connection for a device that was admitted, or has restarted. Each try but the first waits.
  void _connect() {
    if (_connecting || closed) return;
    _connecting = true;
    stage = .joining;
    _timer = Timer(_failures++ == 0 ? Duration.zero : pauseAfter(_failures - 2), () async {
      try {
        await accept();
      } on ApiException catch (error) {
        if (!error.isTemporary) return fail(error);
        _connecting = false;
        _connect();
      }
    });
  }

  Future<void> _tell(String verb, {bool? dropped}) {
    final round = verb == 'decline' ? _record?.invitationOf(_owner.user())?.round : null;
    return _owner.tell(id, verb, {'device': _owner.device.id, 'leg': ?leg, 'round': ?round, 'dropped': ?dropped});
  }
}
