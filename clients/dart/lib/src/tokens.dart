// The user's token. It is renewed when a node refuses it, and never by this device's clock, which may be wrong.
import 'dart:async';

import 'errors.dart';

/// Gets the user's token. [renew] says that the mesh has refused the last one.
///
/// It returns null if the user is signed out, and throws if it cannot tell now.
typedef TokenSource = FutureOr<String?> Function({required bool renew});

/// A source that takes longer is asked again.
const _deadline = Duration(seconds: 10);

final class Tokens {
  Tokens([this._source]);

  TokenSource? _source;
  Future<String?>? _current;

  /// Replaces the source by a token that cannot be renewed.
  void use(String? token) {
    _source = ({required renew}) => token;
    _current = null;
  }

  /// Throws [ApiException].
  Future<String?> get() => _current ?? _ask(renew: false);

  /// Returns a token in place of [refused]. All who find the same token refused share one renewal.
  Future<String?> renew(String? refused) async {
    final asked = _current;
    if (asked != null && await asked != refused) return asked;
    return _current != null && _current != asked ? _current : _ask(renew: true);
  }

  Future<String?> _ask({required bool renew}) {
    late final Future<String?> asked;
    asked = Future<String?>.sync(() => _source?.call(renew: renew)).timeout(_deadline).then(_check).catchError((
      Object error,
    ) {
      if (_current == asked) _current = null;
      throw error is ApiException ? error : ApiException(.unreachable, 'the app could not get a token: $error');
    });
    return _current = asked;
  }

  /// dart:io would quote a token that does not fit into a header in its exception.
  static String? _check(String? token) {
    final trimmed = token?.trim();
    if (trimmed == null || trimmed.codeUnits.every((c) => c > 0x20 && c < 0x7f)) return trimmed;
    throw const ApiException(.unauthorized, 'the token has characters that no token has', hint: 'pass the JWT alone');
  }
}
