// The user's token. It is renewed when a node refuses it, and never by this device's clock, which may be wrong.
import 'dart:async';

import 'errors.dart';

/// Gets the user's token. [renew] says that the mesh has refused the last one.
///
/// It returns null if the user is signed out, and throws if it cannot tell now.
typedef TokenSource = FutureOr<String?> Function({required bool renew});

/// A source that renews its token ahead of time. It is asked for each request.
abstract interface class RenewingSource {
  Future<String?> token({required bool renew, String? refused});

  /// Begins a renewal if one is due.
  void keepFresh();

  /// Is told that the mesh has ended the sign-in of [token].
  void signedOut(String token);
}

/// A source that takes longer is asked again.
const _deadline = Duration(seconds: 10);

final class Tokens {
  Tokens([this._source]) : renewing = null;

  Tokens.renewing(RenewingSource this.renewing);

  final RenewingSource? renewing;
  TokenSource? _source;
  Future<String?>? _current;

  /// Replaces the source by a token that cannot be renewed.
  void use(String? token) {
    _source = ({required renew}) => token;
    _current = null;
  }

  /// Throws [ApiException].
  Future<String?> get() => (renewing == null ? _current : null) ?? _ask(renew: false);

  /// Returns a token in place of [refused]. All who find the same token refused share one renewal.
  Future<String?> renew(String? refused) async {
    if (renewing != null) return _ask(renew: true, refused: refused);
    final asked = _current;
    if (asked != null && await asked != refused) return asked;
    return _current != null && _current != asked ? _current : _ask(renew: true);
  }

  Future<String?> _ask({required bool renew, String? refused}) {
    FutureOr<String?> ask() => renewing?.token(renew: renew, refused: refused) ?? _source?.call(renew: renew);
    late final Future<String?> asked;
    asked = Future<String?>.sync(ask).timeout(_deadline).then(_check).catchError((Object error) {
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
