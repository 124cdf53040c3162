using System.Text;

namespace ControlPlane.Client.Http;

/// <summary>Builds URL query strings.</summary>
public static class QueryString
{
    /// <summary>
    /// Escapes and joins parameters, with a leading <c>?</c>. Null and empty values are omitted. Returns "" if none
    /// remain.
    /// </summary>
    public static string Of(params ReadOnlySpan<(string Name, string? Value)> parameters)
    {
        var query = new StringBuilder();
        foreach (var (name, value) in parameters)
        {
            if (string.IsNullOrEmpty(value)) continue;
            query.Append(query.Length == 0 ? '?' : '&').Append(name).Append('=').Append(Uri.EscapeDataString(value));
        }

        return query.ToString();
    }
}
