using System.Collections.Concurrent;
using System.Runtime.CompilerServices;
using System.Security.Cryptography;
using System.Text;
using ControlPlane.Api.Kinds.Ingresses;
using ControlPlane.Api.Kinds.Secrets;
using ControlPlane.IngressProxy.Upstreams;

namespace ControlPlane.IngressProxy.Rules;

/// <summary>
/// Checks passwords. One hash is computed at a time, off the threads that serve requests. Namespaces take turns, and so
/// do the Secrets of a namespace. A password that was right needs no further hash. Thread-safe.
/// </summary>
internal sealed class BasicAuthenticator(Func<string, byte[], bool> verify) : IDisposable
{
    /// <summary>For each Secret. More than the streams of one HTTP/2 connection, which may all arrive first.</summary>
    public const int WaitingMax = 128;

    private const string Scheme = "Basic ";
    private const int CredentialsSizeMaxBytes = 512;

    // By version of the Secret, so a change forgets the verified passwords.
    private readonly ConditionalWeakTable<Secret, Users> _files = [], _maps = [];
    private readonly ConcurrentDictionary<string, SemaphoreSlim> _namespaceTurns = [];
    private readonly SemaphoreSlim _turn = new(1);
    private readonly byte[] _cacheKey = RandomNumberGenerator.GetBytes(32);

    /// <returns>Null if the password is right.</returns>
    public async ValueTask<LocalResponse?> CheckAsync(
        BasicAuthRule rule, Secret? secret, string? authorization, CancellationToken cancellationToken)
    {
        var table = rule.IsMap ? _maps : _files;
        var users = secret is null ? null : table.GetValue(secret,
            one => new Users(PasswordFile.Read(one, rule.IsMap), new SemaphoreSlim(1)));
        if (users is not { Hashes.Count: > 0 }) return LocalResponse.Failure(503, "the passwords are not available");
        if (Parse(authorization) is not var (user, password) || !users.Hashes.TryGetValue(user, out var hash))
        {
            return Challenge(rule);
        }

        var digest = HMACSHA256.HashData(_cacheKey, password);
        if (users.IsVerified(user, digest)) return null;
        try
        {
            if (users.AddWaiting(1) > WaitingMax) return new(429, "too many passwords are being checked; try again");
            return await InTurnAsync(users.Turn, VerifyAsync) ? null : Challenge(rule);
        }
        finally
        {
            users.AddWaiting(-1);
        }

        async Task<bool> VerifyAsync()
        {
            if (users.IsVerified(user, digest)) return true;
            var namespaceTurn = _namespaceTurns.GetOrAdd(secret!.Metadata.Namespace ?? "", _ => new(1));
            var isRight = await InTurnAsync(namespaceTurn, () => InTurnAsync(_turn, HashAsync));
            if (isRight) users.Verified[user] = digest;
            return isRight;
        }

        Task<bool> HashAsync() => Task.Factory.StartNew(
            () => verify(hash, password), cancellationToken, TaskCreationOptions.LongRunning, TaskScheduler.Default);

        async Task<bool> InTurnAsync(SemaphoreSlim turn, Func<Task<bool>> work)
        {
            await turn.WaitAsync(cancellationToken);
            try
            {
                return await work();
            }
            finally
            {
                turn.Release();
            }
        }
    }

    public void Dispose() => _turn.Dispose();

    private static LocalResponse Challenge(BasicAuthRule rule) =>
        new(401, "a password is required") { Challenge = $"Basic realm=\"{rule.Realm}\"" };

    private static (string User, byte[] Password)? Parse(string? authorization)
    {
        if (authorization?.StartsWith(Scheme, StringComparison.OrdinalIgnoreCase) != true) return null;
        var encoded = authorization.AsSpan(Scheme.Length).TrimStart(' ');
        Span<byte> bytes = stackalloc byte[CredentialsSizeMaxBytes];
        if (encoded.ContainsAny(' ', '\t') || !Convert.TryFromBase64Chars(encoded, bytes, out var length)) return null;
        var colon = bytes[..length].IndexOf((byte)':');
        return colon < 0 ? null : (Encoding.Latin1.GetString(bytes[..colon]), bytes[(colon + 1)..length].ToArray());
    }

    private sealed record Users(Dictionary<string, string> Hashes, SemaphoreSlim Turn)
    {
        private int _waitingCount;

        public ConcurrentDictionary<string, byte[]> Verified { get; } = [];

        public int AddWaiting(int count) => Interlocked.Add(ref _waitingCount, count);

        public bool IsVerified(string user, byte[] digest) =>
            Verified.TryGetValue(user, out var known) && CryptographicOperations.FixedTimeEquals(known, digest);
    }
}
