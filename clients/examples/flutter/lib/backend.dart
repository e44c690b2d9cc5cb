// Stands for your own sign-in.

/// Returns the user's token, or null if nobody is signed in. [renew] says that the mesh has refused the last one.
Future<String?> getToken({required bool renew}) async => throw UnimplementedError('ask your backend');
