using ControlPlane.Api.Rules;
using ControlPlane.Cli.Runtime;

namespace ControlPlane.Cli.Setup;

/// <summary>Chooses among the addresses of a host that is not set up yet.</summary>
internal sealed class AddressChoice(IReadOnlyList<(string Link, string Address)> addresses, Terminal terminal)
{
    public static bool IsPublic(string address) => PrivateRanges.IsPublic(address);

    /// <summary>Returns the public address of a host whose inside address is private, or null.</summary>
    public string? OutsideOf(string inside) =>
        IsPublic(inside) ? null : addresses.Select(one => one.Address).FirstOrDefault(IsPublic);

    /// <summary>Returns the inside address of a cluster's first host. Only a person is asked.</summary>
    /// <param name="usual">The address of the default route's link.</param>
    public async Task<(string Address, string Reason)> ChooseFirstAsync(string usual, CancellationToken stop)
    {
        const string reason = "its link has the default route";

        // A private address on the public link, such as DigitalOcean's anchor IP, does not lead to other hosts.
        var others = addresses.Where(one => !IsPublic(one.Address))
            .OrderBy(one => addresses.Contains((one.Link, usual))).ToList();
        if (!IsPublic(usual) || others.Count == 0) return (usual, reason);
        var suggested = others[0].Address;
        var listed = string.Join(", ", others.Select(one => $"{one.Address} on {one.Link}"));
        if (!terminal.CanPrompt)
        {
            terminal.Error.WriteLine($"warning: the cluster uses the public address {usual}, although this host also "
                + $"has {listed}. To use the private network, run: controlplane setup --node-ip {suggested}");
            return (usual, reason);
        }

        terminal.Error.WriteLine($"This host has the public address {usual}, and {listed}.");
        terminal.Error.Write($"At which do the cluster's other hosts reach it? [{suggested}] ");

        // A read of the console ignores cancellation.
        var typed = (await BoundedInput.ReadLineAsync(terminal.In, stop))?.Trim();
        var chosen = typed == "" ? suggested : typed;
        if (chosen is not null && addresses.Any(one => one.Address == chosen)) return (chosen, "you chose it");
        throw new UserException($"\"{typed}\" is none of these addresses; nothing was changed. Set --node-ip");
    }
}
