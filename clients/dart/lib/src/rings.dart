// The calls that ring for the user. Nothing here reads the device's clock: the mesh says what rings, and for how long.
import 'dart:async';

import 'call.dart';
import 'encryption.dart';
import 'mesh.dart';
import 'storage.dart';

/// The mesh says when a ring is over. A device that has lost the mesh stops so much later.
const _late = Duration(seconds: 2);
const _maxDismissed = 100;

final class Ring {
  Ring._(this.record, this._round, this._timer);

  Call record;
  Connection? prepare;

  /// Every try to answer has the same one, because the mesh may have taken an earlier try.
  final String leg = randomId();

  /// This device has asked for an early key.
  bool asked = false;
  EarlyKey? early;
  final int _round;
  final Timer _timer;
}

final class Rings {
  Rings(this._expired);

  /// Is called with a call whose ring has run out, before it is dismissed.
  final void Function(Call call) _expired;
  final _rings = <String, Ring>{};

  /// The rings that are over here, although the mesh may not know yet.
  final _dismissed = <(String call, int? round)>{};

  /// Oldest first.
  Iterable<Ring> get all => _rings.values;

  Ring? operator [](String? id) => _rings[id];

  /// Rings for a call, or updates its ring. Without [ringsFor], it rings as long as the invitation does in all.
  void add(Call record, Invitation own, Duration? ringsFor) {
    if (_rings[record.id] case final known? when known._round == own.round) {
      known.record = record;
    } else if (!_dismissed.contains((record.id, own.round))) {
      final whole = own.ringsUntil?.difference(own.rangAt ?? own.ringsUntil!) ?? Duration.zero;
      _remove(record.id);
      _rings[record.id] = Ring._(
        record,
        own.round,
        Timer((ringsFor ?? whole) + _late, () => _expired(_rings[record.id]!.record)),
      );
    }
  }

  /// Ends the ring of a call for [user], so that only a new invitation rings again.
  void dismiss(Call call, String user) {
    _dismissed.add((call.id, call.invitationOf(user)?.round));
    if (_dismissed.length > _maxDismissed) _dismissed.remove(_dismissed.first);
    _remove(call.id);
  }

  void clear() => _rings.keys.toList().forEach(_remove);

  void _remove(String id) => _rings.remove(id)?._timer.cancel();
}
