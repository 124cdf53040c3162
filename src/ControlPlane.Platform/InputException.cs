namespace ControlPlane.Platform;

/// <summary>
/// A value that the user has supplied is invalid, whether as a flag, a variable, a file or a stored setting. The
/// message names the value and what is expected.
/// </summary>
internal sealed class InputException(string message) : Exception(message);
