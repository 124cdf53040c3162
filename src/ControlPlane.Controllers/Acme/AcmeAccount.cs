using System.Security.Cryptography;
using ControlPlane.Api.Kinds.Ingresses;
using ControlPlane.Api.Kinds.Secrets;

namespace ControlPlane.Controllers.Acme;

/// <summary>The cluster's account key, and the CA's request to pause all orders. Thread-safe.</summary>
internal sealed class AcmeAccount(IResourceClient client) : IDisposable
{
    public const string SecretName = "controlplane-acme-account";

    private const string PrivateKey = "key", Pause = "pause";

    // Concurrent first orders would conflict in the store, and could register the key twice.
    private readonly SemaphoreSlim _gate = new(1);

    public static string NewKey()
    {
        using var key = ECDsa.Create(ECCurve.NamedCurves.nistP256);
        return key.ExportPkcs8PrivateKeyPem();
    }

    public static DateTimeOffset PausedUntil(Secret? stored, AcmeSettings settings) =>
        StateSecret.TextOf(stored, Pause).Split(' ', 2) is [var until, var directory] && directory == settings.Directory
        && Timestamps.TryParse(until, out var time) ? time : default;

    /// <summary>Loads the account's key into <paramref name="key"/>, creating it at first use, and registers.</summary>
    public Task OpenAsync(ECDsa key, Func<Task> register, CancellationToken cancellationToken) => WithSecretAsync(
        async secret =>
        {
            if (StateSecret.TextOf(secret.Value, PrivateKey) == "")
            {
                await secret.WriteAsync([(PrivateKey, NewKey())], cancellationToken);
            }

            try
            {
                key.ImportFromPem(StateSecret.TextOf(secret.Value, PrivateKey));
            }
            catch (Exception invalid) when (invalid is ArgumentException or CryptographicException)
            {
                throw new AcmeException($"the Secret kube-system/{SecretName} has no EC key; delete it to get one");
            }

            await register();
        },
        cancellationToken);

    public Task PauseAsync(AcmeSettings settings, DateTimeOffset until, CancellationToken cancellationToken) =>
        WithSecretAsync(secret => secret.WriteAsync(
            [(Pause, $"{Timestamps.FormatMicro(until)} {settings.Directory}")], cancellationToken), cancellationToken);

    public void Dispose() => _gate.Dispose();

    private async Task WithSecretAsync(Func<StateSecret, Task> use, CancellationToken cancellationToken)
    {
        await _gate.WaitAsync(cancellationToken);
        try
        {
            await use(await StateSecret.ReadAsync(client, SecretName, cancellationToken));
        }
        finally
        {
            _gate.Release();
        }
    }
}
