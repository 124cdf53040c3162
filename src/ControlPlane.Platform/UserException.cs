namespace ControlPlane.Platform;

/// <summary>
/// A failure that the user can resolve, as opposed to a bug. The message gives the cause and the next step. The caller
/// decides where it appears: on a terminal, in the dashboard, in a status or in a log.
/// </summary>
/// <param name="details">
/// The lines after the first. A line break within a string is printed as part of a quotation, because it may be a
/// user's.
/// </param>
internal sealed class UserException(string message, params IReadOnlyList<string> details)
    : Exception(string.Join('\n', details.Prepend(message)))
{
    /// <summary>The first line, without <see cref="Details"/>.</summary>
    public string Summary { get; } = message;

    public IReadOnlyList<string> Details { get; } = details;

    /// <summary>The failure that the message words, for a caller that decides by it.</summary>
    public Exception? Cause { get; init; }
}
