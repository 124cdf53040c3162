using System.Collections.Immutable;
using System.Text;
using System.Text.Encodings.Web;
using System.Text.Json.Nodes;

namespace ControlPlane.Images.Publishing;

/// <summary>An image that is ready to push. Valid until its <see cref="ImagePublisher"/> is disposed.</summary>
public sealed class PreparedImage
{
    internal const string ManifestType = "application/vnd.oci.image.manifest.v1+json";

    private const string Creator = "controlplane deploy";
    private const string PathStart = "PATH=/app/.local/bin:/app/node_modules/.bin:";

    private readonly byte[] _config;
    private readonly ImmutableArray<BlobSource> _layers;

    /// <exception cref="InvalidDataException">The configuration is malformed or lists other layers.</exception>
    internal PreparedImage(byte[] config, ImmutableArray<BlobSource> layers)
    {
        if (ImageConfig.Parse(config).Layers.Count() != layers.Length)
        {
            throw new InvalidDataException("the image is corrupt: manifest and config layers differ");
        }

        _config = config;
        _layers = layers;
        var configBlob = new BlobSource(ContentDigest.Of(config), config.Length,
            "application/vnd.oci.image.config.v1+json", _ => Task.FromResult<Stream>(new MemoryStream(config)));
        Blobs = [.. layers.Add(configBlob).DistinctBy(blob => blob.Digest)];
        Manifest = Encoding.UTF8.GetBytes(new JsonObject
        {
            ["schemaVersion"] = 2,
            ["mediaType"] = ManifestType,
            ["config"] = configBlob.ToDescriptor(),
            ["layers"] = new JsonArray([.. layers.Select(layer => layer.ToDescriptor())]),
        }.ToJsonString(new() { Encoder = JavaScriptEncoder.UnsafeRelaxedJsonEscaping }));
    }

    /// <summary>The image's names in the archive that it was read from.</summary>
    public ImmutableArray<ImageReference> Names { get; internal init; } = [];

    public ContentDigest Digest => ContentDigest.Of(Manifest);

    /// <summary>The user's name or UID, without the group. Empty if the image sets none.</summary>
    public string User => (ImageConfig.Parse(_config).Program.User ?? "").Split(':')[0];

    internal bool HasEntryPoint => !ImageConfig.Parse(_config).Program.BuildArgv([], []).IsEmpty;

    /// <summary>The TCP ports that the image declares, in ascending order.</summary>
    internal List<int> ExposedPorts =>
    [
        .. ImageConfig.Parse(_config).Program.ExposedPorts
            .Select(port => ushort.TryParse(port.Replace("/tcp", ""), out var number) ? (int)number : 0)
            .Where(number => number > 0).Order(),
    ];

    /// <summary>The absolute paths that the image declares with <c>VOLUME</c>.</summary>
    internal List<string> Volumes =>
        [.. ImageConfig.Parse(_config).Program.Volumes.Select(path => $"/{SlashPath.Normalize(path)}").Distinct()];

    internal string? WorkingDirectory => ImageConfig.Parse(_config).Program.WorkingDirectory;

    internal byte[] Manifest { get; }

    internal ImmutableArray<BlobSource> Blobs { get; }

    /// <summary>Returns this image with a layer on top, whose directory becomes the working directory.</summary>
    /// <param name="isHome">Whether it also becomes <c>$HOME</c>, with its programs on <c>$PATH</c>.</param>
    public PreparedImage With(DirectoryLayer layer, bool isHome = false) => With(layer.Blob, layer.DiffId, isHome);

    /// <summary>Returns the layer with a digest, and the digest of its uncompressed content, or null.</summary>
    internal (BlobSource Blob, ContentDigest DiffId)? FindLayer(ContentDigest digest)
    {
        var index = _layers.Select(layer => layer.Digest).ToList().IndexOf(digest);
        return index < 0 ? null : (_layers[index], ImageConfig.Parse(_config).Layers.ElementAt(index));
    }

    internal PreparedImage With(BlobSource layer, ContentDigest diffId, bool isHome)
    {
        var config = JsonNode.Parse(_config, new() { PropertyNameCaseInsensitive = true })!.AsObject();
        var root = config.ObjectOrNew("rootfs");
        root["type"] = "layers";
        root.SetTexts("diff_ids", [.. root.Texts("diff_ids"), diffId.ToString()]);
        config.ObjectOrNew("config")["WorkingDir"] = $"/{DirectoryLayer.Root}";
        if (isHome)
        {
            var variables = ImageConfig.Parse(_config).Program.Variables;
            var path = variables.LastOrDefault(one => one.Split('=') is ["PATH", _, ..])?["PATH=".Length..]
                ?? "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin";
            config.ObjectOrNew("config").SetTexts("Env", [
                .. variables.Where(one => one.Split('=')[0] is not ("PATH" or "HOME")),
                "HOME=/app",
                PathStart + path,
            ]);
        }

        if (config["history"] is JsonArray { Count: > 0 } history)
        {
            history.Add((JsonNode)new JsonObject { ["created_by"] = Creator });
        }

        return new(Encoding.UTF8.GetBytes(config.ToJsonString()), _layers.Add(layer));
    }

    /// <summary>Returns the value of an environment variable, or null.</summary>
    internal string? FindVariable(string name) => ImageConfig.Parse(_config).Program.Variables
        .LastOrDefault(one => one.StartsWith($"{name}=", StringComparison.Ordinal))?[(name.Length + 1)..];

    /// <summary>Undoes <c>With</c>. Returns null if the top layer is not from there.</summary>
    /// <param name="added">The <c>NAME=value</c> that <see cref="WithVariables"/> was given.</param>
    internal PreparedImage? WithoutDirectory(IEnumerable<string> added)
    {
        var config = JsonNode.Parse(_config, new() { PropertyNameCaseInsensitive = true })!.AsObject();
        if (_layers.Length < 2 || config.Text("config", "WorkingDir") != $"/{DirectoryLayer.Root}") return null;
        if (config["history"] is JsonArray { Count: > 0 } history)
        {
            if (history[^1].Text("created_by") != Creator) return null;
            history.RemoveAt(history.Count - 1);
        }

        var root = config.ObjectOrNew("rootfs");
        root.SetTexts("diff_ids", [.. root.Texts("diff_ids").SkipLast(1)]);
        var variables = config.Texts("config", "Env").Except([.. added, "HOME=/app"]);
        config.ObjectOrNew("config").SetTexts("Env", [.. variables.Select(one => one.Replace(PathStart, "PATH="))]);
        return new(Encoding.UTF8.GetBytes(config.ToJsonString()), _layers[..^1]);
    }

    /// <summary>Returns this image with further environment variables, each as <c>NAME=value</c>.</summary>
    /// <param name="defaults">Only for names that the image does not set.</param>
    internal PreparedImage WithVariables(IReadOnlyList<string> defaults, IReadOnlyList<string> overrides)
    {
        if (defaults.Count + overrides.Count == 0) return this;
        static string NameOf(string variable) => variable.Split('=')[0];
        var own = ImageConfig.Parse(_config).Program.Variables;
        var kept = own.Where(variable => !overrides.Select(NameOf).Contains(NameOf(variable)));
        var added = defaults.ExceptBy(own.Select(NameOf), NameOf);
        var config = JsonNode.Parse(_config, new() { PropertyNameCaseInsensitive = true })!.AsObject();
        config.ObjectOrNew("config").SetTexts("Env", [.. kept, .. added, .. overrides]);
        return new(Encoding.UTF8.GetBytes(config.ToJsonString()), _layers);
    }
}
