import 'api.dart';
import 'errors.dart';
import 'http.dart';
import 'json.dart';
import 'mesh.dart';
import 'storage.dart';
import 'tokens.dart';

typedef _Grant = ({String idToken, String? refreshToken});

/// The tokens of a user who has signed in at the mesh's OpenID Connect provider.
///
/// Showing the provider's page is the platform's job, as with AppAuth. Give [token] to the phone.
final class ProviderTokens {
  ProviderTokens({required List<Uri> urls, required Storage storage, this.project})
    : _mesh = Mesh(urls, Tokens()),
      _kept = Slot(storage, 'meridian.tokens');

  /// The project at whose provider users sign in, or null for the default one.
  final String? project;

  final Mesh _mesh;
  final Slot _kept;

  /// Finishes a sign-in with the code from the provider's redirect, and the verifier of PKCE. Throws [ApiException].
  Future<void> signIn({required String code, required String redirectUri, required String codeVerifier}) async {
    final (:idToken, :refreshToken) = await _ask({
      'grant_type': 'authorization_code',
      'code': code,
      'redirect_uri': redirectUri,
      'code_verifier': codeVerifier,
    });
    await keep(idToken: idToken, refreshToken: refreshToken);
  }

  /// Takes the tokens that another library has got from the provider.
  Future<void> keep({required String idToken, String? refreshToken}) =>
      _kept.write({'id_token': idToken, 'refresh_token': ?refreshToken});

  /// Deletes the tokens from the device.
  Future<void> signOut() => _kept.write(null);

  /// Is a [TokenSource].
  Future<String?> token({required bool renew}) async => renew
      ? (_renewal ??= _renew().whenComplete(() => _renewal = null))
      : Json.of(await _kept.read())?.text('id_token');

  /// A refresh token may work only once, so all who ask during a renewal share it.
  Future<String?>? _renewal;

  Future<String?> _renew() async {
    final kept = Json.of(await _kept.read());
    final (idToken, refreshToken) = (kept?.text('id_token'), kept?.text('refresh_token'));
    if (refreshToken == null) return null;
    _Grant? next;
    try {
      next = await _ask({'grant_type': 'refresh_token', 'refresh_token': refreshToken});
    } on ApiException catch (error) {
      if (error.code != .unauthorized) rethrow;
    }
    // Meanwhile the user may have signed out, or another isolate may have used the refresh token up.
    final now = Json.of(await _kept.read())?.text('id_token');
    if (now != idToken) return now;
    if (next != null) await keep(idToken: next.idToken, refreshToken: next.refreshToken ?? refreshToken);
    return next?.idToken;
  }

  /// Asks the provider's token endpoint, or the nodes if they add a secret. Only a status of 400, 401 or 403 is a
  /// refusal for good (RFC 6749 §5.2).
  Future<_Grant> _ask(Map<String, String> grant) async {
    final oidc = (await apiOf(_mesh).app(project: project)).oidc;
    if (oidc == null)
      throw const ApiException(.invalid, 'the mesh has no identity provider', hint: 'set auth.oidc on its nodes');
    final endpoints = switch (oidc.tokenPath) {
      final path? => {_mesh.base, ..._mesh.bases}.map((base) => base + path),
      null => [
        ?(await _mesh.http.send(urlOf(oidc.issuer, '/.well-known/openid-configuration')))?.json?.text('token_endpoint'),
      ],
    };
    for (final endpoint in endpoints) {
      final reply = await _mesh.http.send(
        endpoint,
        method: 'POST',
        headers: const {'Content-Type': 'application/x-www-form-urlencoded'},
        body: encodeFields({...grant, 'client_id': oidc.clientId}),
        timeout: const Duration(seconds: 10),
        again: false,
      );
      switch ((reply?.status, reply?.json?.text('id_token'), reply?.json?.text('error'))) {
        case (200, final idToken?, _):
          return (idToken: idToken, refreshToken: reply?.json?.text('refresh_token'));
        case (final status? && (400 || 401 || 403), _, final error?):
          throw ApiException(
            .unauthorized,
            'the identity provider refuses: $error',
            hint: 'sign in again',
            status: status,
          );
      }
    }
    throw const ApiException(.unreachable, 'the identity provider does not answer', hint: 'try again in a moment');
  }
}
