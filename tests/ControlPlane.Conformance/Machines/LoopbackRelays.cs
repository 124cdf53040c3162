using ControlPlane.Harness;

namespace ControlPlane.Conformance.Machines;

/// <summary>Connects the loopback of <see cref="BlankHosts"/> with this host's, through Unix sockets.</summary>
internal sealed class LoopbackRelays(BlankHosts hosts) : IAsyncDisposable
{
    private readonly List<BinaryProcess> _relays = [];

    /// <summary>Lets the hosts reach a port of this host's loopback as their own.</summary>
    public async Task ShareAsync(int port, params int[] numbers)
    {
        var socket = hosts.Scratch[$"{port}.sock"];
        await StartHereAsync($"UNIX-LISTEN:{socket},fork", $"TCP:127.0.0.1:{port}");
        foreach (var number in numbers)
        {
            await StartOnAsync(number, $"TCP-LISTEN:{port},bind=127.0.0.1,fork", $"UNIX-CONNECT:{socket}");
        }
    }

    /// <summary>Returns a port of this host's loopback that leads to a port of one host.</summary>
    /// <param name="address">Where the host listens. Null for its private address.</param>
    public async Task<int> ExposeAsync(int number, int port, string? address = null)
    {
        var outer = Scratch.FreePorts(1)[0];
        var socket = hosts.Scratch[$"{outer}.sock"];
        await StartOnAsync(number, $"UNIX-LISTEN:{socket},fork", $"TCP:{address ?? $"10.0.0.{number}"}:{port}");
        await StartHereAsync($"TCP-LISTEN:{outer},bind=127.0.0.1,fork", $"UNIX-CONNECT:{socket}");
        return outer;
    }

    public async ValueTask DisposeAsync()
    {
        // socat's child for an idle connection would keep the output open for a minute.
        _relays.ForEach(relay => relay.KillTree());
        foreach (var relay in _relays) await relay.DisposeAsync();
    }

    private async Task StartHereAsync(string from, string to)
    {
        var relay = BinaryProcess.Start("socat", hosts.Scratch.DirectoryPath, null, ["-d", "-d", from, to]);
        _relays.Add(relay);
        await relay.WaitForLineAsync("listening on");
    }

    // It ends with its host.
    private Task<string> StartOnAsync(int number, string from, string to) => hosts.OkAsync(number, $"""
        log=$(mktemp -p /run)
        setsid socat -d -d '{from}' '{to}' < /dev/null > $log 2>&1 &
        until grep -q 'listening on' $log; do sleep 0.1; done
        """);
}
