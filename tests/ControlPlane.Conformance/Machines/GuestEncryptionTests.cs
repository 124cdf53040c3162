using System.Text.RegularExpressions;
using ControlPlane.Conformance.Deploy;
using ControlPlane.Harness;

namespace ControlPlane.Conformance.Machines;

/// <summary>A guest with the kernel's WireGuard joins a host, which uses wireguard-go if its kernel has none.</summary>
public sealed class GuestEncryptionTests(ITestOutputHelper output) : RentedHosts(output)
{
    private const string GuestAddress = "10.0.0.9";
    private const string ShowLink = "ip -d link show controlplane0";

    private string _hostPod = "";

    [SlowFact]
    [Trait("Suite", "Long")]
    [Trait("Part", "guest")]
    public async Task The_kernels_WireGuard_encrypts_after_a_join_a_reboot_and_a_switch_over()
    {
        await using var guest = new DebianGuest();
        var tap = $"guest{guest.ApiPort}";
        await Task.WhenAll(guest.StartAsync(tap), StartHostAsync());
        await Hosts.PlugInAsync(tap);
        await JoinAsync(guest);
        Assert.False(await IsReadableAsync(guest, "wireguard"));

        await guest.RebootAsync();
        Assert.False(await IsReadableAsync(guest, "wireguard"));

        await Hosts.OkAsync(1, "controlplane setup --pod-encryption none");
        Assert.True(await IsReadableAsync(guest, "vxlan"));
        await Hosts.OkAsync(1, "controlplane setup --pod-encryption wireguard");
        Assert.False(await IsReadableAsync(guest, "wireguard"));
    }

    private async Task StartHostAsync()
    {
        await Hosts.StartAsync(2);
        await ServeImagesAsync();
        await Hosts.OkAsync(1, "controlplane setup --pod-encryption wireguard");
        _hostPod = await StartPodAsync(1);
        BusyBoxImage.Build().Save(Hosts.PathOn(1, "/run/home/tools.tar"), "tools:1");
        await AdminAsync("controlplane image push tools.tar --name tools:1; controlplane token create > token");
    }

    private async Task JoinAsync(DebianGuest guest)
    {
        await guest.CopyAsync(BinaryProcess.BinaryPath, "controlplane");
        await guest.CopyAsync(Hosts.PathOn(1, "/run/home/token"), "token");
        var joined = await guest.OkAsync(
            $"./controlplane setup --join https://10.0.0.1:6443 --token-file token {TestTimeout.Flag}");
        Assert.Contains("Ready: guest", joined);
    }

    /// <summary>Returns whether a capture shows the page that the host's pod fetches from the guest's.</summary>
    private async Task<bool> IsReadableAsync(DebianGuest guest, string linkKind)
    {
        var link = await UntilAsync(guest, ShowLink, linkKind);

        // A shutdown deletes the node's pods.
        await CreatePodAsync("web-guest", "guest", "controlplane.internal/default/tools:1");
        var row = await UntilAsync(1, $"{Admin}controlplane get pod web-guest -o wide", @"1/1 +Running.*10\.244\.");
        var guestPod = Regex.Match(row, @"10\.244\.\d+\.\d+").Value;
        await UntilAsync(guest, InPod(Fetch(_hostPod)), Marker);
        await UntilAsync(1, InPod(Fetch(guestPod)), Marker);
        TestContext.Current.TestOutputHelper!.WriteLine($"guest: {link}host: {await Hosts.OkAsync(1, ShowLink)}");

        var capture = await CaptureFetchAsync(1, "eth0", GuestAddress, guestPod);
        Assert.Contains(Marker, await Hosts.OkAsync(1, "cat page"));
        Assert.Contains($"{GuestAddress}.4789", capture);
        return capture.Contains(Marker);
    }

    private static Task<string> UntilAsync(DebianGuest guest, string script, string text) => Eventually.BecomesAsync(
        async () => (await guest.TryAsync(script)).Output, printed => printed.Contains(text));
}
