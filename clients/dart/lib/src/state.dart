// What a phone shows.
import 'call.dart';
import 'encryption.dart';
import 'errors.dart';
import 'mesh.dart';
import 'value.dart';

/// Whether a phone can be rung.
enum PhoneStatus {
  /// The phone has not started. A guest's phone is stopped outside its meeting.
  stopped,

  /// The phone tries to open its inbox.
  offline,

  /// The inbox is open.
  online,

  /// The user has to sign in again, with a new phone.
  signedOut,

  /// The user was erased.
  erased,
}

/// All that a phone shows. A state never changes: each change is a new one.
final class PhoneState with Value {
  const PhoneState({
    this.status = .stopped,
    this.user,
    this.call,
    this.waiting = const [],
    this.joinable = const [],
    this.ended,
  });

  final PhoneStatus status;

  /// The ID of the user or guest, once it is known.
  final String? user;

  /// The call that this device is in, or else the one that has rung longest.
  final CurrentCall? call;

  /// The other calls that ring.
  final List<Call> waiting;

  /// The running calls that `Phone.joinCall` brings to this device: the user is in them on another one, or has dropped
  /// out.
  final List<Call> joinable;

  /// How the last call that was current has ended. Each end is a new object.
  final EndedCall? ended;

  @override
  List<Object?> get parts => [status, user, call, waiting, joinable, ended];

  @override
  String toString() => 'PhoneState(${status.name}, call: $call, ended: $ended)';
}

/// The call that a phone shows, in one of its phases.
///
/// * A call that this device starts: [DialingCall], [OutgoingCall], [ActiveCall].
/// * A call that it answers: [IncomingCall], [JoiningCall], [ActiveCall].
/// * A meeting: [JoiningCall], [EarlyCall], [WaitingCall], [JoiningCall], [ActiveCall].
sealed class CurrentCall with Value {
  const CurrentCall({required this.encryption, this.muted = false});

  final Encryption encryption;

  /// Whether the microphone is to be off. Only `Phone.setMuted` turns it on again, so the app can apply this after
  /// every change and every reconnection.
  final bool muted;

  /// The call as the mesh has it. It is null until the mesh has answered.
  Call? get record => null;

  @override
  List<Object?> get parts => [record, encryption, muted];

  @override
  String toString() => '$runtimeType(${record?.id ?? ''})';
}

/// The phone asks the mesh to ring some users.
final class DialingCall extends CurrentCall {
  const DialingCall({required this.to, required super.encryption, super.muted});

  final List<String> to;

  @override
  List<Object?> get parts => [...super.parts, to];
}

/// A call rings on this device.
final class IncomingCall extends CurrentCall {
  const IncomingCall({required this.record, this.prepare, required super.encryption});

  @override
  final Call record;

  /// Lets the device connect before the user answers. Then answer with `prepared`.
  final Connection? prepare;

  @override
  List<Object?> get parts => [...super.parts, prepare];
}

/// The phone asks to come into a call, or returns to it after a restart.
final class JoiningCall extends CurrentCall {
  const JoiningCall({this.record, this.prepare, required super.encryption, super.muted});

  @override
  final Call? record;

  /// The connection that came with the ring.
  final Connection? prepare;

  @override
  List<Object?> get parts => [...super.parts, prepare];
}

/// The host of a meeting has not come yet.
final class EarlyCall extends CurrentCall {
  const EarlyCall({required super.encryption, super.muted});
}

/// The user waits until a host admits them.
final class WaitingCall extends CurrentCall {
  const WaitingCall({required this.record, required super.encryption, super.muted});

  @override
  final Call record;
}

/// A call whose room the app should be in.
sealed class ConnectedCall extends CurrentCall {
  const ConnectedCall({required this.record, required this.connection, required super.encryption, super.muted});

  @override
  final Call record;
  final Connection connection;

  @override
  List<Object?> get parts => [...super.parts, connection];
}

/// The others are being rung.
final class OutgoingCall extends ConnectedCall {
  const OutgoingCall({required super.record, required super.connection, required super.encryption, super.muted});
}

/// The call runs.
final class ActiveCall extends ConnectedCall {
  const ActiveCall({required super.record, required super.connection, required super.encryption, super.muted});
}

/// Why a call is over for this device.
enum EndReason {
  /// The user has hung up or declined.
  left,

  /// The others have hung up.
  ended,

  /// Those who were called have declined.
  declined,

  /// Those who were called are busy.
  busy,

  /// Nobody who was called has answered.
  unanswered,

  /// The ring ended before the user answered.
  missed,

  /// Another device of the user has answered, or has taken the call.
  answeredElsewhere,

  /// A host has put the user out.
  removed,

  /// A host has not let the user in.
  denied,

  /// The phone requires encryption, which the call lacks.
  unencrypted,

  /// A request has failed, the mesh has lost the call, or the user has dropped out.
  failed,
}

/// The end of a call.
final class EndedCall {
  const EndedCall(this.reason, {this.record, this.error, this.moved = false});

  final EndReason reason;
  final Call? record;

  /// The refusal that has ended the call, if one has.
  final ApiException? error;

  /// Whether this device had the call, and another one of the user has taken it.
  final bool moved;

  @override
  String toString() => 'EndedCall(${reason.name})';
}

/// Returns why a call is over for [user]. [taken] says that this device was in it, or waited to come in.
EndReason endReason(Call call, String user, {required bool taken}) {
  final own = call.invitationOf(user);
  if (own != null && own.removed) return own.state == .accepted ? .removed : .denied;
  if (!taken) {
    return switch (own?.state) {
      .accepted => .answeredElsewhere,
      .declined => .left,
      _ => .missed,
    };
  }
  if (own != null && own.dropped) return .failed;
  return switch (call.outcome) {
    .declined => .declined,
    .busy => .busy,
    .failed => .failed,
    .missed => .unanswered,
    _ => .ended,
  };
}
