// The hang-ups that no node has confirmed yet. They outlast a lost network and a restart, and each names what it ends,
// so a late one ends nothing else.
import 'dart:async';

import 'api.dart';
import 'call.dart';
import 'errors.dart';
import 'inbox.dart';
import 'json.dart';
import 'mesh.dart';
import 'storage.dart';

const _maxPending = 100;

final class HangUp {
  HangUp(this.id, this.verb, {this.body = const {}, this.token});

  /// Is null if the answer that would have named the call was lost.
  final String? id;
  final String verb;
  final Map<String, Object?> body;

  /// Of a guest, whose phone may be in another meeting by now.
  final String? token;
}

final class Outbox {
  Outbox(this._mesh, this._user, this._done);

  final Mesh _mesh;
  final String Function() _user;

  /// Is called when a hang-up is no longer pending, with its call if the mesh has sent that.
  final void Function(Call? call) _done;
  List<HangUp> _pending = const [];

  /// The leaves whose token was refused. The mesh shows the user in those calls until it misses the device.
  List<HangUp> _refused = const [];

  /// Is set while the phone runs.
  Slot? _slot;
  Timer? _timer;
  int _failures = 0;

  bool get isEmpty => _pending.isEmpty;

  /// Adds what was pending when the phone last stopped.
  void open(Slot slot, Object? stored) {
    _slot = slot;
    final all = [
      for (final json in Json.of(stored)?.objects('pending', Json.new) ?? const <Json>[])
        if (json.text('verb') case final verb?)
          HangUp(json.text('id'), verb, body: json.object('body')?.fields ?? const {}, token: json.text('token')),
      ..._pending,
    ];
    if (all.isNotEmpty) _keep(all);
  }

  void stop() {
    _timer?.cancel();
    if (_slot != null) _pending = const [];
    _slot = null;
  }

  /// Completes after the first try, and never throws.
  Future<void> add(HangUp hangUp) {
    _keep([..._pending, hangUp]);
    return _send(hangUp);
  }

  /// Tries all now, and never throws.
  Future<void> flush() => Future.wait(_pending.map(_send).toList());

  /// Whether the user has ended their present part in a call, although the mesh does not show it yet.
  bool ends(Call call, Invitation own) => _pending.followedBy(_refused).any((h) {
    if (own.state == .ringing)
      return h.id == call.id && h.verb == 'decline' && (h.body['round'] ?? own.round) == own.round;
    if (h.body['dropped'] == true) return false;
    return own.leg != null ? own.leg == h.body['leg'] : h.id == call.id && h.verb == 'leave';
  });

  Future<void> _send(HangUp hangUp) async {
    Call? call;
    try {
      if (hangUp.id ?? await _find(hangUp.body['leg']) case final id?) {
        final answer = await _mesh.request('POST', callPath(id, hangUp.verb), body: hangUp.body, token: hangUp.token);
        call = Call.fromJson(answer.fields);
      }
    } on ApiException catch (error) {
      // Nodes ask the database only for a call that is over.
      if (error.isTemporary && error.code != .databaseAway) return _retry();
      if (hangUp.verb == 'leave' && error.code == .unauthorized) _refused = [hangUp, ..._refused.take(_maxPending - 1)];
    }
    _failures = 0;
    _keep([..._pending.where((h) => h != hangUp)]);
    _done(call);
  }

  Future<String?> _find(Object? leg) async {
    final calls = (await apiOf(_mesh).history(live: true)).calls;
    return calls.where((call) => leg != null && call.invitationOf(_user())?.leg == leg).firstOrNull?.id;
  }

  void _retry() {
    _timer?.cancel();
    if (_slot != null) _timer = Timer(pauseAfter(2 + _failures++), () => unawaited(flush()));
  }

  void _keep(List<HangUp> next) {
    _pending = next.length > _maxPending ? next.sublist(next.length - _maxPending) : next;
    final list = [
      for (final h in _pending) {'id': ?h.id, 'verb': h.verb, 'body': h.body, 'token': ?h.token},
    ];
    _slot?.write(list.isEmpty ? null : {'pending': list}).ignore();
  }
}
