import 'dart:typed_data';

import 'account.dart';
import 'call.dart';
import 'errors.dart';
import 'json.dart';
import 'mesh.dart';
import 'passkeys.dart';
import 'tokens.dart';

Api apiOf(Mesh mesh) => Api._(mesh);

/// The routes of the calls API that keep no state on the device. Every method throws [ApiException].
final class Api {
  /// Returns the routes without a phone, as for signing in. It keeps no connection open.
  Api({required List<Uri> urls, TokenSource? token, SignedIn? signedIn})
    : this._(Mesh(urls, tokensOf(token, signedIn)));

  Api._(this._mesh);

  final Mesh _mesh;

  /// Returns how the users of a [project] sign in, or those of the default one.
  Future<AppInfo> app({String? project}) async =>
      AppInfo.fromJson((await _mesh.request('GET', '/v1/app', query: {'project': project}, open: true)).fields);

  /// Returns the token of one of the mesh's demo users.
  Future<String> demoToken(String user) async =>
      (await _mesh.request('POST', '/v1/app/demo', body: {'user': user}, open: true)).text('token') ?? '';

  /// Returns the user's settings and devices.
  Future<User> me() async => User.fromJson((await _mesh.request('GET', '/v1/users/me')).fields);

  /// Changes the settings that are given. A list replaces the whole list: [editLists] changes entries.
  ///
  /// [where] names the screen, for the record of consents.
  Future<User> changeSettings({
    String? name,
    PresenceStatus? status,
    VisibleTo? visibleTo,
    List<String>? contacts,
    List<String>? blocked,
    bool? direct,
    bool? unlisted,
    String? where,
  }) async {
    final body = {
      'name': ?name,
      'status': ?status?.name,
      'visible_to': ?visibleTo?.name,
      'contacts': ?contacts,
      'blocked': ?blocked,
      'direct': ?direct,
      'unlisted': ?unlisted,
      'where': ?where,
    };
    return User.fromJson((await _mesh.request('PUT', '/v1/users/me', body: body)).fields);
  }

  /// Adds and removes contacts and blocked users in one step. What another device has changed meanwhile stays.
  Future<User> editLists({ListEdit? contacts, ListEdit? blocked}) async {
    final body = {'contacts': ?contacts?.toJson(), 'blocked': ?blocked?.toJson()};
    return User.fromJson((await _mesh.request('PUT', '/v1/users/me', body: body)).fields);
  }

  /// Returns all that the mesh keeps of the user, as JSON.
  Future<Map<String, Object?>> exportData() async => (await _mesh.request('GET', '/v1/users/me/export')).fields;

  /// Erases the user.
  Future<Erasure> erase() async => Erasure.fromJson((await _mesh.request('DELETE', '/v1/users/me')).fields);

  /// Finds people by the beginnings of the words of their [name].
  Future<List<({String user, String name})>> findPeople(String name) async {
    final answer = await _mesh.request('GET', '/v1/users', query: {'name': name});
    return answer.objects('users', (u) => (user: Json(u).text('user') ?? '', name: Json(u).text('name') ?? ''));
  }

  /// Returns the people who have an account in the project and are not unlisted. [after] is `next` of the previous page.
  Future<({List<Member> users, String? next})> members({String? after}) async {
    final answer = await _mesh.request('GET', '/v1/members', query: {'after': after});
    return (users: answer.objects('users', Member.fromJson), next: answer.text('next'));
  }

  /// Returns a user's photo as a JPEG image, or null if there is none. Keep it until the user's field `photo` changes.
  Future<Uint8List?> photo([String user = 'me']) async {
    try {
      final answer = await _mesh.request('GET', '/v1/users/${Uri.encodeComponent(user)}/photo', image: true);
      return answer.fields['image'] as Uint8List?;
    } on ApiException catch (error) {
      if (error.status == 404) return null;
      rethrow;
    }
  }

  /// Takes a JPEG, PNG or WebP [image] of at most 16 MiB.
  Future<User> setPhoto(List<int> image) async {
    // A node refuses it before it is sent in full, which would look like a broken connection.
    if (image.length > 16 << 20)
      throw const ApiException(.invalid, 'the photo has more than 16 MiB', hint: 'send a smaller one', status: 413);
    return User.fromJson((await _mesh.request('PUT', '/v1/users/me/photo', upload: image)).fields);
  }

  /// Removes the user's photo.
  Future<void> removePhoto() async {
    await _mesh.request('DELETE', '/v1/users/me/photo');
  }

  /// Returns the devices and passkeys of a user who has signed in with one.
  Future<Account> account() async => Account.fromJson((await _mesh.request('GET', '/v1/account')).fields);

  /// Makes the link by which another device of the user gets a passkey. It withdraws this device's earlier one.
  Future<AccountLink> addDevice() async =>
      AccountLink.fromJson((await _mesh.request('POST', '/v1/account/links')).fields);

  /// Signs one of the user's devices out at every node. Its passkey stays.
  Future<void> signOutDevice(String id) async {
    await _mesh.request('DELETE', '/v1/devices/${Uri.encodeComponent(id)}', query: {'lost': true});
  }

  /// Removes a passkey. The last one is refused with [ErrorCode.lastPasskey].
  Future<void> removePasskey(String id) async {
    await _mesh.request('DELETE', '/v1/account/passkeys/${Uri.encodeComponent(id)}');
  }

  /// Returns the presence of the user's contacts.
  Future<List<Presence>> presence() async =>
      (await _mesh.request('GET', '/v1/presence')).objects('users', Presence.fromJson);

  /// Returns calls, newest first. [before] is `next` of the previous page. With [live] it returns only the calls that
  /// have not ended, which needs no database.
  Future<({List<Call> calls, String? next})> history({String? before, int? limit, bool live = false}) async {
    final answer = await _mesh.request(
      'GET',
      '/v1/calls',
      query: {'before': before, 'limit': limit, if (live) 'live': true},
    );
    return (calls: answer.objects('calls', Call.fromJson), next: answer.text('next'));
  }

  /// Returns one call, with its quality once it has ended.
  Future<Call> call(String id) async => Call.fromJson((await _mesh.request('GET', callPath(id))).fields);

  /// Reports what the device has measured in a call. [loss] is a share of the audio packets, [delay] a round trip.
  Future<void> reportQuality(
    String id, {
    Network? network,
    double? loss,
    Duration? jitter,
    Duration? delay,
    int? freezes,
  }) async {
    final body = {
      'network': ?network?.name,
      'loss': ?loss,
      'jitter_ms': ?jitter?.inMilliseconds,
      'delay_ms': ?delay?.inMilliseconds,
      'freezes': ?freezes,
    };
    await _mesh.request('PUT', callPath(id, 'quality'), body: body);
  }

  /// Makes a link to a meeting of the user, or into the running call with the ID [call].
  Future<MeetingLink> createLink({
    String? title,
    String? call,
    Duration? expiresIn,
    List<String>? hosts,
    Admission? admission,
  }) async {
    final body = {
      'title': ?title,
      'call': ?call,
      'expires_in_s': ?expiresIn?.inSeconds,
      'hosts': ?hosts,
      'admission': ?admission?.name,
    };
    return MeetingLink.fromJson((await _mesh.request('POST', '/v1/links', body: body, once: true)).fields);
  }

  /// Returns the user's links that still work, newest first.
  Future<List<MeetingLink>> links() async =>
      (await _mesh.request('GET', '/v1/links')).objects('links', MeetingLink.fromJson);

  /// Replaces all co-hosts of a link, or changes who comes in without waiting. What is null stays.
  Future<MeetingLink> changeLink(String id, {List<String>? hosts, Admission? admission}) async {
    final body = {'hosts': ?hosts, 'admission': ?admission?.name};
    return MeetingLink.fromJson(
      (await _mesh.request('PUT', '/v1/links/${Uri.encodeComponent(id)}', body: body)).fields,
    );
  }

  /// Adds and removes co-hosts. What another device has changed meanwhile stays.
  Future<MeetingLink> editHosts(String id, ListEdit hosts) async {
    final answer = await _mesh.request('PUT', '/v1/links/${Uri.encodeComponent(id)}', body: {'hosts': hosts.toJson()});
    return MeetingLink.fromJson(answer.fields);
  }

  /// Withdraws a link, and turns away those who wait by it.
  Future<void> withdrawLink(String id) async {
    await _mesh.request('DELETE', '/v1/links/${Uri.encodeComponent(id)}');
  }

  /// Returns what the [code] of a link leads to.
  Future<Meeting> checkLink(String code) async =>
      Meeting.fromJson((await _mesh.request('POST', '/v1/meeting/check', body: {'link': code}, open: true)).fields);
}
