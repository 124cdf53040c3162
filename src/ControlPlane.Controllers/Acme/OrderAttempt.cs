using System.Buffers.Text;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using ControlPlane.Api.Kinds.Ingresses;

namespace ControlPlane.Controllers.Acme;

/// <param name="Connect">Creates the handler of one attempt.</param>
/// <param name="WhenServed">Waits until the proxies serve a key authorization.</param>
internal sealed record OrderContext(IResourceClient Client, AcmeAccount Account, TimeProvider Time,
    Func<AcmeSettings, HttpMessageHandler> Connect, Func<string, CancellationToken, Task> WhenServed);

/// <summary>
/// One attempt to get a host's certificate. Each step is stored before the next, so that a new leader continues the
/// same order.
/// </summary>
internal sealed class OrderAttempt(
    OrderContext context, AcmeSettings settings, AcmeHost host, StateSecret secret, CancellationToken stop)
{
    // Let's Encrypt allows five failed validations of a host in an hour.
    private static readonly Backoff AfterFailure = new(TimeSpan.FromMinutes(2), TimeSpan.FromHours(6), 0);

    // Bounds the time for which a slow order delays others, and for which a wrong header stops a renewal.
    private static readonly TimeSpan PollTimeout = TimeSpan.FromSeconds(90), RetryAfterMax = TimeSpan.FromDays(7);

    private HostState _state = HostState.Of(secret.Value).For(settings);

    private DateTimeOffset Now => context.Time.GetUtcNow();

    /// <summary>Does nothing unless an attempt is due and within the budget. Stores the CA's failures.</summary>
    /// <returns>The new certificate's expiry, or null if none was issued.</returns>
    public async Task<DateTimeOffset?> RunAsync()
    {
        var orders = await StateSecret.ReadAsync(context.Client, OrderBudget.SecretPrefix + host.Owner, stop);
        var account = await StateSecret.ReadAsync(context.Client, AcmeAccount.SecretName, stop);
        var budget = new OrderBudget(orders.Value, Now);
        var isCharged = _state.NeedsBudget(host, Now);
        var isRequested = _state.IsRequestedBy(host);
        if (_state.DueAt(host, settings) > Now || AcmeAccount.PausedUntil(account.Value, settings) > Now) return null;
        if (isCharged && budget.ExhaustedUntil(settings.OrdersPerDay) is not null) return null;

        // A user's request skips the backoff, so it counts even if the CA is unreachable.
        if (isRequested) await orders.WriteAsync([budget.Charge()], stop);
        await SaveAsync(_state with
        {
            Settings = HostState.HashOf(settings),
            RenewalRequest = host.RenewalRequest ?? _state.RenewalRequest,
            NextKey = _state.NextKey ?? AcmeAccount.NewKey(),
            BackoffEnd = default,
            Error = null,
        });
        using var accountKey = ECDsa.Create();
        using var ca = new AcmeClient(context.Connect(settings), accountKey, context.Time);
        try
        {
            await context.Account.OpenAsync(accountKey, () => ca.RegisterAsync(settings, stop), stop);
            if (isCharged && !isRequested) await orders.WriteAsync([budget.Charge()], stop);
            await InstallAsync(await OrderAsync(ca));
            return _state.ExpiresAt;
        }
        catch (AcmeException failure)
        {
            await BackOffAsync(failure);
            return null;
        }
    }

    /// <returns>The certificate chain as PEM.</returns>
    private async Task<string> OrderAsync(AcmeClient ca)
    {
        if (_state.OrderUrl is not { } url)
        {
            url = await ca.CreateOrderAsync(host.Name, stop);
            await SaveAsync(_state with { OrderUrl = url });
        }

        var order = await ca.PostAsync(url, null, stop);
        if (order.Status is "pending" or "invalid" && order.Json.Texts("authorizations") is [var authorization])
        {
            await AuthorizeAsync(ca, authorization);
            order = await PollAsync(ca, url, await ca.PostAsync(url, null, stop));
        }

        if (order.Status == "ready")
        {
            order = await ca.PostAsync(order.Json.Text("finalize"), new() { ["csr"] = SigningRequest() }, stop);
        }

        order = await PollAsync(ca, url, order);
        if (order.Status == "valid") return (await ca.PostAsync(order.Json.Text("certificate"), null, stop)).Body;
        var detail = AcmeException.DetailOf(order.Json.Object("error"));
        throw new AcmeException($"the order is \"{order.Status}\": {detail}");
    }

    private async Task AuthorizeAsync(AcmeClient ca, string url)
    {
        var authorization = await ca.PostAsync(url, null, stop);
        if (authorization.Status == "pending")
        {
            var challenge = authorization.Json.Items("challenges").FirstOrDefault(one => one.Text("type") == "http-01")
                ?? throw new AcmeException("the CA offers no HTTP-01 challenge; use another CA, or set spec.tls");
            var response = ca.KeyAuthorizationOf(challenge.Text("token"));
            await SaveAsync(_state, (AcmeHost.ChallengeKey, response));
            await context.WhenServed(response, stop);
            if (challenge.Text("status") == "pending") await ca.PostAsync(challenge.Text("url"), [], stop);
            authorization = await PollAsync(ca, url, authorization);
        }

        if (authorization.Status == "valid") return;
        var detail = authorization.Json.Items("challenges").Select(one => AcmeException.DetailOf(one.Object("error")))
            .FirstOrDefault(text => text is not null) ?? $"the authorization is \"{authorization.Status}\"";
        throw new AcmeException($"validation failed; point the host's DNS record at the ingress's port 80: {detail}");
    }

    // The CA sets the interval, so this is no case for Poll.
    private async Task<AcmeResponse> PollAsync(AcmeClient ca, string url, AcmeResponse last)
    {
        var deadline = context.Time.GetUptime() + PollTimeout;
        for (var delay = TimeSpan.FromMilliseconds(500); last.Status is "pending" or "processing"; delay *= 1.5)
        {
            var wait = last.RetryAt - Now is { } asked && asked > delay ? asked : delay;
            if (wait > deadline - context.Time.GetUptime())
            {
                throw new AcmeException("the CA is still processing") { IsTransient = true, RetryAt = last.RetryAt };
            }

            await Task.Delay(wait, context.Time, stop);
            last = await ca.PostAsync(url, null, stop);
        }

        return last;
    }

    private string SigningRequest()
    {
        using var key = ECDsa.Create();
        key.ImportFromPem(_state.NextKey);
        var names = new SubjectAlternativeNameBuilder();
        try
        {
            names.AddDnsName(host.Name);
        }
        catch (ArgumentException)
        {
            throw new AcmeException("it is not a valid internationalized domain name; use another host");
        }

        var request = new CertificateRequest("", key, HashAlgorithmName.SHA256);
        request.CertificateExtensions.Add(names.Build(critical: true));
        return Base64Url.EncodeToString(request.CreateSigningRequest());
    }

    private async Task InstallAsync(string chain)
    {
        var (start, end) = ValidityOf(chain);

        // The second bound prevents a loop of renewals if the CA backdates by most of the lifetime.
        var renewAt = new[] { start + (end - start) * 2 / 3, Now + (end - Now) / 2 }.Max();
        var issued = _state with { Issuer = settings.Directory, RenewAt = renewAt, ExpiresAt = end };
        await SaveAsync(issued with { NextKey = null, OrderUrl = null, Failures = 0 },
            ("tls.crt", chain), ("tls.key", _state.NextKey), (AcmeHost.ChallengeKey, null));
    }

    private (DateTimeOffset Start, DateTimeOffset End) ValidityOf(string chain)
    {
        try
        {
            using var leaf = X509Certificate2.CreateFromPem(chain, _state.NextKey);
            return leaf.MatchesHostname(host.Name) && leaf.NotAfter > Now
                ? (leaf.NotBefore.ToUniversalTime(), leaf.NotAfter.ToUniversalTime())
                : throw new AcmeException("the CA returned a certificate that has expired or is for another host");
        }
        catch (Exception invalid) when (invalid is CryptographicException or ArgumentException)
        {
            throw new AcmeException($"the CA returned no certificate for the key: {invalid.Message}");
        }
    }

    private async Task BackOffAsync(AcmeException failure)
    {
        var retryAt = new[] { failure.RetryAt ?? default, Now + RetryAfterMax }.Min();
        if (failure.IsOutage && retryAt > Now) await context.Account.PauseAsync(settings, retryAt, stop);
        var failed = _state with
        {
            OrderUrl = failure.IsTransient ? _state.OrderUrl : null,
            Failures = _state.Failures + 1,
            Error = Excerpt.Of(failure.Message, 500),
            BackoffEnd = Now + AfterFailure.After(_state.Failures + 1, 1),
            RetryAt = retryAt,
        };

        // The CA may still validate an order that continues.
        await SaveAsync(failed, failure.IsTransient ? [] : [(AcmeHost.ChallengeKey, null)]);
    }

    private async Task SaveAsync(HostState state, params (string, string?)[] entries)
    {
        await secret.WriteAsync([(HostState.Key, state.ToJson()), .. entries], stop);
        _state = state;
    }
}
