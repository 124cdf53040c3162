namespace ControlPlane.ApiServer.Backends;

/// <summary>A <see cref="BackendAddress"/> was unreachable, timed out or sent an unusable response.</summary>
internal sealed class BackendException(string message, Exception? inner = null) : Exception(message, inner);
