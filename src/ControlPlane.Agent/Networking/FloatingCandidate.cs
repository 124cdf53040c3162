using System.Net;
using ControlPlane.Agent.Networking.Floating;
using ControlPlane.Agent.Networking.Netlink;
using ControlPlane.Agent.Networking.Nftables;
using ControlPlane.Agent.Networking.State;
using ControlPlane.Agent.Pods;
using ControlPlane.Api.Kinds.Ingresses;
using ControlPlane.Api.Kinds.Nodes;

namespace ControlPlane.Agent.Networking;

/// <summary>
/// Keeps keepalived running, with a priority that reflects this node's health. It needs no API. Faults only lower the
/// priority, so that some node holds the address even if all are unhealthy, as they are without any Ingress.
/// </summary>
internal sealed class FloatingCandidate(
    Keepalived keepalived, HostNetworking network, Func<bool> isShuttingDown, TimeProvider time)
{
    // Each outweighs all smaller ones together, including the 20 for a missing agent.
    private const int CordonPenalty = 10, ProxyPenalty = 40, ShutdownPenalty = 80;

    // Consecutive checks. A node that returns from a partition needs some seconds to learn the current endpoints.
    private const int FailuresMin = 2, SuccessesMin = 10;

    private static readonly TimeSpan CheckTimeout = TimeSpan.FromSeconds(3);

    private readonly Lock _lock = new();
    private FloatingLink? _link;
    private bool _isClosed;

    // Null until enough checks agree, so that a restart of the agent leaves the priority as it is.
    private bool? _isHealthy;
    private bool _lastResult;
    private int _resultCount;

    /// <summary>Runs one round. Calls must not overlap.</summary>
    /// <param name="plan">Null if this node is no candidate, in which case the result is null too.</param>
    public async Task<FloatingReport?> SyncAsync(FloatingPlan? plan, CancellationToken cancellationToken)
    {
        if (plan?.ProxyPort is { } port) Count(await CheckProxyAsync(port, cancellationToken));
        lock (_lock)
        {
            if (plan is null || _isClosed)
            {
                Withdraw();
                return null;
            }

            FloatingLink link;
            try
            {
                link = SyncKeepalived(plan);
            }
            catch (Exception failure) when (failure is IOException or UnauthorizedAccessException)
            {
                Withdraw();
                return new(plan.Address, Error: failure.Message);
            }

            // If the rules fail, they may on all nodes. The ingress needs none, so the address stays.
            var api = ApiRuleOf(plan, link);
            network.SetFloatingAddress(link.Address, api);
            using var routes = NetlinkSocket.ForRoutes();
            return new(plan.Address, api?.Port, routes.ListAddresses().Contains(link.Address));
        }
    }

    /// <summary>Gives the address up for good. Thread-safe.</summary>
    public void Close()
    {
        lock (_lock)
        {
            _isClosed = true;
            Withdraw();
        }
    }

    private FloatingLink SyncKeepalived(FloatingPlan plan)
    {
        if (plan.ProxyPort is null)
        {
            throw new IOException($"its ingress listens only on {plan.ProxyListen}; annotate it with a port alone");
        }

        var penalty = _isHealthy == true ? 0 : ProxyPenalty;
        if (plan.IsCordoned) penalty += CordonPenalty;
        if (isShuttingDown()) penalty += ShutdownPenalty;
        if (_link is null || $"{_link.Address}" != plan.Address || !keepalived.IsRunning)
        {
            _link = FloatingLink.Find(plan.Address);
            keepalived.Start(_link, penalty);
        }

        if (_isHealthy is not null) keepalived.SetPenalty(penalty);
        return _link;
    }

    // An address on another link, such as the public one, must not expose an API that listens only inside.
    private DnatRule? ApiRuleOf(FloatingPlan plan, FloatingLink link)
    {
        if (plan.ApiPort is not { } port || !link.Subnet.Contains(network.NodeAddress)) return null;
        var server = plan.OtherServer ?? new IPEndPoint(network.NodeAddress, port);
        return new(link.Address, DnatRule.Tcp, port, [server]) { PortUse = LoadBalancerUse.Proxied };
    }

    private void Withdraw()
    {
        _link = null;
        keepalived.Stop();
        network.SetFloatingAddress(null, null);
    }

    private void Count(bool result)
    {
        _resultCount = result == _lastResult ? Math.Min(_resultCount + 1, SuccessesMin) : 1;
        _lastResult = result;
        if (_resultCount >= (result ? SuccessesMin : FailuresMin)) _isHealthy = result;
    }

    private async Task<bool> CheckProxyAsync(int port, CancellationToken cancellationToken)
    {
        using var timeout = new CancellationTokenSource(CheckTimeout, time);
        using var linked = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken, timeout.Token);
        var url = new UriBuilder("http", "127.0.0.1", port, FloatingAddress.HealthPath).Uri;
        using var request = new HttpRequestMessage(HttpMethod.Head, url);
        try
        {
            using var response = await HttpProbe.Client.SendAsync(request, linked.Token);
            return response.IsSuccessStatusCode;
        }
        catch (Exception failure) when (failure is HttpRequestException or OperationCanceledException)
        {
            cancellationToken.ThrowIfCancellationRequested();
            return false;
        }
    }
}
