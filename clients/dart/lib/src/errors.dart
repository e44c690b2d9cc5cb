import 'json.dart';

/// Why a request has failed. The mesh's OpenAPI description explains the codes.
enum ErrorCode {
  invalid,
  unauthorized,
  forbidden,
  blocked,
  notCaller,
  noPath,
  noCall,
  noUser,
  ended,
  answered,
  answeredElsewhere,
  notRinging,
  notInCall,
  inCall,
  notHost,
  noLink,
  notStarted,
  locked,
  removed,
  staleKey,
  signedOut,
  keyReused,
  inProgress,
  tooMany,
  unavailable,
  databaseAway,
  internal,
  suspended,
  noProject,
  limit,
  noKey,
  passkeysOff,
  noAccount,
  noInvitation,
  noPasskey,
  noPhoto,
  exists,
  expired,
  challenge,
  lastPasskey,

  /// No node, or no identity provider, has answered.
  unreachable,

  /// A code of a later release.
  unknown,
}

/// A request to the calls API has failed.
final class ApiException implements Exception {
  const ApiException(this.code, this.message, {this.hint = '', this.status = 0});

  final ErrorCode code;

  /// The cause, in English.
  final String message;

  /// The way out, in English. It may be empty.
  final String hint;

  /// The status of HTTP, or 0 without an answer.
  final int status;

  /// Whether the same request may succeed in a moment.
  bool get isTemporary => switch (code) {
    .unreachable || .unavailable || .databaseAway || .inProgress || .tooMany || .limit => true,
    _ => false,
  };

  @override
  String toString() => 'ApiException (${wireName(code)}): $message${hint.isEmpty ? '' : ': $hint'}';
}
