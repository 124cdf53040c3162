using System.Net.Http.Headers;
using System.Text;
using ControlPlane.ApiServer.Authentication;

namespace ControlPlane.ApiServer.Aggregation;

/// <summary>The headers that tell an aggregated API server who the user is.</summary>
internal static class RemoteUserHeaders
{
    public const string User = "X-Remote-User";
    public const string Uid = "X-Remote-Uid";
    public const string Group = "X-Remote-Group";
    public const string ExtraPrefix = "X-Remote-Extra-";

    /// <summary>Replaces any such headers that the client sent.</summary>
    /// <exception cref="ApiException">400 if a header cannot represent the user exactly.</exception>
    public static void Set(HttpRequestHeaders headers, Caller caller)
    {
        foreach (var name in headers.NonValidated.Select(header => header.Key).ToList())
        {
            if (name.Replace('_', '-').StartsWith("X-Remote-", StringComparison.OrdinalIgnoreCase))
            {
                headers.Remove(name);
            }
        }

        Add(headers, User, [caller.Name]);
        if (caller.Uid.Length > 0) Add(headers, Uid, [caller.Uid]);
        Add(headers, Group, caller.Groups);
        foreach (var (key, values) in caller.Extra) Add(headers, ExtraPrefix + Escape(key), values);
    }

    // The receiver takes each header line as one value and does not split it at commas, whereas HttpClient joins all
    // values of a header into one line. So the further lines are passed inside the value.
    private static void Add(HttpRequestHeaders headers, string name, IReadOnlyList<string> values)
    {
        if (values.FirstOrDefault(value => value.Any(char.IsControl) || value.Trim() != value) is { } invalid)
        {
            throw ApiErrors.BadRequest($"the user cannot be passed to an aggregated API: {name} \"{invalid}\" contains"
                + " a control character or begins or ends with a space");
        }

        if (values.Count > 0) headers.TryAddWithoutValidation(name, string.Join($"\r\n{name}: ", values));
    }

    // Header names ignore case, so capitals are percent-encoded too.
    private static string Escape(string key) => string.Concat(Encoding.UTF8.GetBytes(key).Select(
        code => (char)code is (>= 'a' and <= 'z') or (>= '0' and <= '9') or '-' or '.' or '_'
            ? $"{(char)code}"
            : $"%{code:X2}"));
}
