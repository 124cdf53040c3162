namespace ControlPlane.Backups.Storage;

/// <summary>A bucket, a prefix and the standard <c>AWS_*</c> variables. Parsing does not load the AWS SDK.</summary>
/// <param name="Prefix">Empty, or ends in a slash.</param>
internal sealed record S3Location(
    string Bucket, string Prefix, Uri Endpoint, string Region, string AccessKey, string SecretKey, string? SessionToken)
{
    /// <summary>The variables that <see cref="Parse"/> reads.</summary>
    public static readonly string[] Variables =
    [
        "AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY", "AWS_SESSION_TOKEN", "AWS_REGION", "AWS_DEFAULT_REGION",
        "AWS_ENDPOINT_URL", "AWS_ENDPOINT_URL_S3",
    ];

    /// <summary>Returns null for a local path.</summary>
    /// <exception cref="InputException">The location is invalid, or a variable is missing or invalid.</exception>
    public static S3Location? Parse(string location, Func<string, string?> environment)
    {
        if (location.Length > 0 && !location.Contains(":/")) return null;
        if (location.Split('/', 4) is not ["s3:", "", { Length: > 0 } bucket, .. var rest])
        {
            throw new InputException($"\"{location}\" is neither a directory nor s3://BUCKET/PREFIX");
        }

        string? Optional(string name) => environment(name) is { Length: > 0 } value ? value : null;
        string Required(string name) =>
            Optional(name) ?? throw new InputException($"{location} requires the environment variable {name}");
        var region = Optional("AWS_REGION") ?? Optional("AWS_DEFAULT_REGION") ?? "us-east-1";
        var endpoint =
            Optional("AWS_ENDPOINT_URL_S3") ?? Optional("AWS_ENDPOINT_URL") ?? $"https://s3.{region}.amazonaws.com";
        if (!Uri.TryCreate(endpoint, UriKind.Absolute, out var url) || url.Scheme is not ("http" or "https"))
        {
            throw new InputException($"AWS_ENDPOINT_URL: \"{endpoint}\" is not a URL such as https://s3.example.com");
        }

        return new(bucket, $"{rest.FirstOrDefault()?.Trim('/')}/".TrimStart('/'), url, region,
            Required("AWS_ACCESS_KEY_ID"), Required("AWS_SECRET_ACCESS_KEY"), Optional("AWS_SESSION_TOKEN"));
    }

    /// <summary>Omits the credentials.</summary>
    public override string ToString() => $"s3://{Bucket}/{Prefix} at {Endpoint.Authority}";
}
