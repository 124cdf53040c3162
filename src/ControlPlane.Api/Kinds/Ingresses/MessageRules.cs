namespace ControlPlane.Api.Kinds.Ingresses;

/// <summary>The rules for headers and bodies.</summary>
internal sealed record MessageRules(CorsRule? Cors, long? BodySizeMaxBytes, HeaderRule[] Headers);

/// <summary>In the order in which nginx applies them.</summary>
internal enum HeaderAction
{
    SetOnRequest,
    Set,

    /// <summary>Adds a line to a response that reports a success or a redirect.</summary>
    Add,
    AddAlways,
}

/// <param name="Value">Printable ASCII. Setting an empty one removes the header.</param>
internal sealed record HeaderRule(HeaderAction Action, string Name, string Value);

/// <param name="Origins">Each is <c>*</c> or an origin, whose first label may be <c>*</c>.</param>
/// <param name="Headers">What a response to an allowed origin gets, apart from that origin.</param>
internal sealed record CorsRule(string[] Origins, (string Name, string Value)[] Headers)
{
    /// <summary>Returns the value of <c>Access-Control-Allow-Origin</c>, or null to allow nothing.</summary>
    public string? Allow(string origin)
    {
        // Never the visitor's origin: with credentials, any site could then read a user's data.
        if (Origins.Contains("*")) return "*";
        return Origins.Any(allowed => Matches(allowed, origin)) ? origin : null;
    }

    private static bool Matches(string allowed, string origin)
    {
        const StringComparison AnyCase = StringComparison.OrdinalIgnoreCase;
        if (allowed.Split('*') is not [var start, var end]) return allowed.Equals(origin, AnyCase);
        return origin.Length >= allowed.Length && origin.StartsWith(start, AnyCase) && origin.EndsWith(end, AnyCase)
            && origin[start.Length..^end.Length].All(one => char.IsAsciiLetterOrDigit(one) || one == '-');
    }
}
