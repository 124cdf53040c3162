using System.Security.Cryptography;
using System.Text;
using ControlPlane.Api.Kinds.Secrets;
using ControlPlane.Api.Views;

namespace ControlPlane.Controllers.Runtime.Plugins;

/// <summary>Encrypts call results with AES-256-GCM under the plug-in's key (ADR 93). Thread-safe.</summary>
internal sealed class ResultCipher
{
    private const string Prefix = "v1:";
    private const int KeySizeBytes = 32, NonceSizeBytes = 12, TagSizeBytes = 16;
    private const int HeaderSizeBytes = NonceSizeBytes + TagSizeBytes;

    private readonly byte[] _key;

    private ResultCipher(byte[] key) => _key = key;

    /// <summary>Reads a plug-in's key from its Secret, which is created if it does not exist.</summary>
    /// <exception cref="InvalidOperationException">The Secret is forbidden or malformed.</exception>
    public static async Task<ResultCipher> LoadAsync(
        IResourceClient client, string plugin, CancellationToken cancellationToken)
    {
        var name = new ResourceKey(Secret.Resource, "kube-system", $"plugin-key.{plugin}");
        string problem;
        try
        {
            var secret = await client.FindAsync(name, cancellationToken)
                ?? await CreateAsync(client, name, cancellationToken);
            if (secret.As<Secret>().Data?.GetValueOrDefault("key") is { Length: KeySizeBytes } key) return new(key);
            problem = $"data.key is not {KeySizeBytes} bytes long";
        }
        catch (ApiException rejection) when (rejection.Status.Code == 403)
        {
            problem = rejection.Message;
        }

        throw new InvalidOperationException(
            $"cannot load the key for call results from the Secret {name.Namespace}/{name.Name} ({problem}): create it"
                + $" with {KeySizeBytes} random bytes in data.key, and allow the plug-in to get it");
    }

    /// <param name="context">Binds the result to one object, so that a copy on another cannot be decrypted.</param>
    public string Encrypt(ReadOnlySpan<byte> plaintext, string context)
    {
        Span<byte> message = new byte[HeaderSizeBytes + plaintext.Length];
        RandomNumberGenerator.Fill(message[..NonceSizeBytes]);
        using var aes = new AesGcm(_key, TagSizeBytes);
        aes.Encrypt(
            message[..NonceSizeBytes], plaintext, message[HeaderSizeBytes..], message[NonceSizeBytes..HeaderSizeBytes],
            Encoding.UTF8.GetBytes(context));
        return Prefix + Convert.ToBase64String(message);
    }

    /// <summary>Returns null if the string was altered, or was encrypted with another key or context.</summary>
    public byte[]? Decrypt(string text, string context)
    {
        Span<byte> message = new byte[text.Length];
        if (!text.StartsWith(Prefix, StringComparison.Ordinal)
            || !Convert.TryFromBase64Chars(text.AsSpan(Prefix.Length), message, out var size) || size < HeaderSizeBytes)
        {
            return null;
        }

        var plaintext = new byte[size - HeaderSizeBytes];
        using var aes = new AesGcm(_key, TagSizeBytes);
        try
        {
            aes.Decrypt(
                message[..NonceSizeBytes], message[HeaderSizeBytes..size], message[NonceSizeBytes..HeaderSizeBytes],
                plaintext, Encoding.UTF8.GetBytes(context));
            return plaintext;
        }
        catch (AuthenticationTagMismatchException)
        {
            return null;
        }
    }

    private static async Task<ResourceObject> CreateAsync(
        IResourceClient client, ResourceKey name, CancellationToken cancellationToken)
    {
        var secret = KindJson.ToDocument(new Secret
        {
            Metadata = new() { Name = name.Name },
            Data = new Dictionary<string, byte[]> { ["key"] = RandomNumberGenerator.GetBytes(KeySizeBytes) },
            Immutable = true,
        });
        try
        {
            return await client.CreateAsync(
                name.Resource, name.Namespace, PlanExecutor.Encode(secret), new("plugin"), cancellationToken);
        }
        catch (ApiException raced) when (raced.IsAlreadyExists)
        {
            return await client.GetAsync(name, cancellationToken);
        }
    }
}
