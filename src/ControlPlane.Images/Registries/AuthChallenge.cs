using System.Text;

namespace ControlPlane.Images.Registries;

/// <summary>One challenge of a <c>WWW-Authenticate</c> header (RFC 9110, section 11.2).</summary>
/// <param name="Scheme">The scheme in lowercase.</param>
/// <param name="Parameters">The parameters, with case-insensitive names and unquoted values.</param>
internal sealed record AuthChallenge(string Scheme, Dictionary<string, string> Parameters)
{
    /// <summary>
    /// Parses all challenges in a header value. Never fails. An unquoted value may contain anything but commas and
    /// whitespace, since registries send unquoted URLs.
    /// </summary>
    public static List<AuthChallenge> Parse(string header)
    {
        var challenges = new List<AuthChallenge>();
        var at = 0;
        while (true)
        {
            Skip(" \t,");
            if (at == header.Length) return challenges;
            var name = ReadUntil(" \t,=");
            Skip(" \t");
            if (at == header.Length || header[at] != '=')
            {
                challenges.Add(new(name.ToLowerInvariant(),
                    new Dictionary<string, string>(StringComparer.OrdinalIgnoreCase)));
                continue;
            }

            at++;
            Skip(" \t");
            var value = at < header.Length && header[at] == '"' ? ReadQuoted() : ReadUntil(" \t,");
            challenges.LastOrDefault()?.Parameters.TryAdd(name, value);
        }

        void Skip(string characters)
        {
            while (at < header.Length && characters.Contains(header[at])) at++;
        }

        string ReadUntil(string characters)
        {
            var start = at;
            while (at < header.Length && !characters.Contains(header[at])) at++;
            return header[start..at];
        }

        string ReadQuoted()
        {
            var text = new StringBuilder();
            for (at++; at < header.Length && header[at] != '"'; at++)
            {
                if (header[at] == '\\' && at + 1 < header.Length) at++;
                text.Append(header[at]);
            }

            at = Math.Min(at + 1, header.Length);
            return text.ToString();
        }
    }
}
