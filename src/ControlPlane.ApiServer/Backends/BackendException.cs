namespace ControlPlane.ApiServer.Backends;

/// <summary>A <see cref="Backend"/> was unreachable, timed out or sent an unusable response.</summary>
internal sealed class BackendException(string message, Exception? inner = null) : Exception(message, inner);
