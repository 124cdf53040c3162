using System.Text.Json;

namespace ControlPlane.Cli.Runtime;

/// <summary>Formats errors for users.</summary>
internal static class ErrorFormatter
{
    public const string StackTraceVariable = "CONTROLPLANE_STACK_TRACE";

    /// <summary>
    /// Formats a status as <c>Error from server (NotFound): …</c>, like kubectl, and adds a next step if the server
    /// gives none.
    /// </summary>
    public static PrintableText Of(ApiStatus status)
    {
        var remedy = status.Reason switch
        {
            "Unauthorized" when !status.Message.Contains(';') =>
                "; the kubeconfig's certificate or token was not accepted: use the one that "
                + "`controlplane dev` or `init` wrote for this cluster",
            "ServiceUnavailable" => "; the servers have no leader or are starting: try again in a moment",
            "Timeout" => "; the change may or may not have been applied: check before retrying",
            _ => "",
        };
        var reason = status.Reason.Length == 0 ? "" : $" ({status.Reason})";
        var message = PatchError.Shorten(status.Message);
        PrintableText error = $"Error from server{reason}: {PrintableText.Quote(message)}{remedy}";
        if (status is not { Reason: "Conflict", Details.Causes: [{ Reason: "FieldManagerConflict" }, ..] })
        {
            return error;
        }

        return $"{error}\nOther managers own these fields. Remove them from the manifest, set them to their current "
            + $"values, or take them over with --force-conflicts";
    }

    /// <summary>Formats an exception that no command expects, without its stack.</summary>
    public static PrintableText OfUnexpected(Exception failure)
    {
        var message = failure.Message.TrimEnd('.');
        if (failure is JsonException)
        {
            return $"error: a response or a file is not the expected JSON: {message}; check that the kubeconfig's "
                + $"server is the cluster's API";
        }

        return $"error: unexpected {failure.GetType().Name}: {message}; check the input and the kubeconfig's server. "
            + $"If both are right, this is a bug: run it again with {StackTraceVariable}=1, and report the output";
    }

    /// <summary>Formats the failure of a command as <c>error: …</c>.</summary>
    public static PrintableText Of(Exception failure)
    {
        if (failure is not UserException known) return $"error: {PrintableText.Quote(failure.Message)}";
        PrintableText text = $"error: {PrintableText.Quote(known.Summary)}";
        foreach (var line in known.Details) text = $"{text}\n{PrintableText.Quote(line)}";
        return text;
    }
}
