using System.Text.RegularExpressions;

namespace ControlPlane.Controllers.Runtime;

/// <summary>Finds the line of a plug-in's own code at which an exception was thrown.</summary>
internal static partial class ExceptionSite
{
    /// <summary>Returns <c>TYPE at FILE:LINE: MESSAGE</c>, or only the message if no frame is a plug-in's.</summary>
    public static string Describe(Exception error)
    {
        // These only wrap the exception of a constructor or a task.
        while (error is (TypeInitializationException or AggregateException) and { InnerException: { } inner })
        {
            error = inner;
        }

        return Find(error) is { } site ? $"{error.GetType().Name} at {site}: {error.Message}" : error.Message;
    }

    /// <summary>Returns <c>FILE:LINE</c> of the innermost frame that is a plug-in's, or null.</summary>
    public static string? Find(Exception error)
    {
        // Packages with embedded symbols have lines too, and paths that their build has mapped to /_/.
        var frame = ForeignFrame().Matches(error.StackTrace ?? "")
            .MinBy(match => match.Groups["path"].Value.StartsWith("/_/", StringComparison.Ordinal));
        if (frame is null) return null;

        // The plug-in may have been built on Windows.
        var file = frame.Groups["path"].Value.Split('/', '\\')[^1];
        return $"{file}:{frame.Groups["line"].Value}";
    }

    // The stack is read as text, because a native binary has no metadata for its frames.
    [GeneratedRegex(@"(?m)^ +at (?!ControlPlane\.|System\.|Microsoft\.).*?\) in (?<path>.+):line (?<line>\d+)")]
    private static partial Regex ForeignFrame();
}
