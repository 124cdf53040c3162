using System.Net;
using ControlPlane.Agent.Linux;

namespace ControlPlane.Agent.Nodes;

/// <summary>
/// An agent's address, and whether its host holds it. The data directory records the last <c>--node-ip</c> that was
/// held, which distinguishes a lost address from one behind NAT (ADR 247).
/// </summary>
/// <param name="isConfigured">Whether <c>--node-ip</c> has set the address.</param>
/// <param name="isOnLink">Returns whether the host has the address now.</param>
internal sealed class HostAddress(string data, string value, bool isConfigured, Func<bool> isOnLink)
{
    private const string FileName = "held-address";

    private readonly string _path = Path.Combine(data, FileName);
    private volatile string? _lastHeld = Read(Path.Combine(data, FileName));

    public string Value => value;

    public bool IsConfigured => isConfigured;

    public bool IsHeld => isConfigured && isOnLink();

    /// <summary>True on a host that was renumbered, and on a copy of the host.</summary>
    public bool IsLost => isConfigured && _lastHeld == value && !isOnLink();

    /// <summary>Whether a person has changed or removed <c>--node-ip</c> since the agent last had its node.</summary>
    public bool IsChanged => _lastHeld is { } last && !(isConfigured && last == value);

    /// <summary>The address at which this host is now, for messages.</summary>
    public string Actual => isConfigured && !isOnLink() ? HostInspector.Address() : value;

    /// <param name="configured">The value of <c>--node-ip</c>, or null.</param>
    public static HostAddress Of(string data, string value, IPAddress? configured) => new(
        data, value, isConfigured: configured is not null,
        () => configured is null || IPAddress.IsLoopback(configured) || HostLinks.Of(configured) is not null);

    /// <summary>Call it once the agent has its node. A full disk only postpones it to the next start.</summary>
    public void Record()
    {
        var held = IsHeld || IsLost ? value : null;
        if (held == _lastHeld) return;
        _lastHeld = held;
        try
        {
            if (held is null) File.Delete(_path);
            else AtomicFile.Write(_path, held, AtomicFile.OwnerOnly, Durability.PowerLoss);
        }
        catch (IOException)
        {
            // The Node's annotation has the address too.
        }
    }

    private static string? Read(string path) => File.Exists(path) ? File.ReadAllText(path).Trim() : null;
}
