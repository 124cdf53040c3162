using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using ControlPlane.ApiServer.Pki;
using ControlPlane.Client.Configuration;
using ControlPlane.Harness;
using ControlPlane.Replica;
using ControlPlane.Server.Security;
using ControlPlane.Tests.Replica.Hosting;
using Microsoft.Extensions.Time.Testing;

namespace ControlPlane.Tests.Security;

/// <summary>Tests wrong clocks, revocations and the steps of a rotation on one server's files.</summary>
public sealed class PkiDirectoryTests : IDisposable
{
    private static readonly DateTimeOffset Now = DateTimeOffset.UtcNow;

    private readonly Scratch _scratch = new();
    private readonly List<string> _log = [];

    public void Dispose() => _scratch.Dispose();

    [Theory(Explicit = true)]
    [InlineData(0, 400)]
    [InlineData(0, 5000)]
    [InlineData(0, -20_000)]
    [InlineData(400, 400)]
    [InlineData(-400, -400)]
    public void Certificates_are_valid_again_once_the_clock_is_right(int daysOffAtInit, int daysOffAtStart)
    {
        Open(daysOffAtInit);
        Open(daysOffAtStart);
        var pki = Open();
        Assert.True(Verifies(pki, pki.Server) && Verifies(pki, pki.Admin));
    }

    [Fact]
    public void A_client_certificate_from_a_clock_in_local_time_is_valid_once_that_is_corrected()
    {
        using var certificate = Open().Keys.Active.Authority.IssueClient("u", "g", Now.AddHours(14)).ToCertificate();
        Assert.True(LeafPolicy.IsValidAt(certificate, Now));
    }

    [Fact]
    public void A_certificate_from_the_future_is_replaced_in_the_files_and_the_log_says_why()
    {
        var before = Open();
        using var key = RSA.Create(2048);
        File.WriteAllText(_scratch["pki/admin.key"], key.ExportRSAPrivateKeyPem());
        File.WriteAllText(_scratch["pki/admin.crt"],
            before.Keys.Active.Authority.SignClient(PkiDirectory.AdminName, "g", new(key), Now.AddDays(400)));
        AdminKubeConfig.Write(_scratch["kubeconfig"], [new("https://127.0.0.1:1")], before);

        var pki = Open();
        Assert.True(Verifies(pki, pki.Admin));
        Assert.Contains("admin.crt: it is not valid until", Assert.Single(_log));
        Assert.Equal(pki.Admin.CertificatePem,
            KubeConfig.Load(_scratch["kubeconfig"]).Resolve().ClientCertificate!().ExportCertificatePem());
    }

    [Fact]
    public void Revoking_a_name_covers_its_earlier_certificates_only_and_survives_a_restart()
    {
        var pki = Open();
        var earlier = pki.IssueNode(new("a"));
        var other = pki.IssueNode(new("b"));
        pki.Revoke([pki.Revoked.EntryForUser("system:node:a")]);
        var later = pki.IssueNode(new("a"));
        pki = Open();
        Assert.Equal([false, true, true], new[] { earlier, other, later }.Select(one => Verifies(pki, one)));
        pki.Revoke([pki.Revoked.EntryForUser("system:node:a")]);
        Assert.False(Verifies(pki, later));
    }

    [Fact(Explicit = true)]
    [Trait("Speed", "Slow")]
    public async Task A_peer_with_a_revoked_certificate_is_disconnected_and_the_others_continue()
    {
        var pki = Open();
        var copied = new RenewableCertificate(pki.Server.ToCertificate());
        await using var group = await HostGroup.StartAsync(3, options => options with
        {
            Tls = options.Name == "s2" ? new(copied, new CertificateTrust(pki.Authority)) : new(pki.PeerCertificate,
                pki.Trust),
        });
        await group.PutCommittedAsync(await group.LeaderAsync(), "a", "1");
        await group.UntilAsync("the write", () => HostGroup.Value(group[2].Latest, "a") == "1");

        pki.Revoke([RevocationList.EntryForSerial(copied.Current.SerialNumber)]);
        await group.UntilAsync("the rejection", () => group.Notices.Any(line => line.Contains("was revoked")));
        await group.PutCommittedAsync(0, "a", "2");
        await group.UntilAsync("the silence", () => group.Member(2).UnreachableSince is not null);
        Assert.Equal("1", HostGroup.Value(group[2].Latest, "a"));
        Assert.True(Verifies(pki, pki.Server));
    }

    [Fact]
    public void Old_credentials_work_until_retirement_across_a_restart_at_each_step()
    {
        var pki = Open();
        var old = pki.Admin;
        var link = pki.Dashboard.IssueAdministratorLink();
        var key = EncryptionKey.Generate();
        var session = pki.Dashboard.Redeem(link)!;
        var first = pki.Keys;
        var next = pki.Keys.Active.WithNewAuthority(Now) with { EncryptionKeyId = key.Id };
        Assert.True(pki.TryReplace(first, first.Prepare(next), [key]));
        Assert.False(pki.TryReplace(first, first.Retire(), []));

        pki = Open();
        Assert.Equal((old, first.Active.EncryptionKeyId), (pki.Admin, pki.Encryption.Active!.Id));
        Assert.True(Verifies(pki, next.Authority.IssueClient("u", "g", Now)));
        pki.TryReplace(pki.Keys, pki.Keys.Activate(), []);

        pki = Open();
        Assert.True(Verifies(pki, old) && pki.Dashboard.IdentityOf(session) is not null);
        var isClosed = false;
        using var connection = pki.Trust.Watch(pki.Trust.RejectionOf(old.ToCertificate()), () => isClosed = true);
        pki.TryReplace(pki.Keys, pki.Keys.Retire(), []);
        Assert.True(isClosed);

        pki = Open();
        Assert.True(!Verifies(pki, old) && Verifies(pki, pki.Admin) && pki.Dashboard.IdentityOf(session) is null);
        Assert.Equal((2, key.Id), (pki.Encryption.Keys.Count, pki.Encryption.Active!.Id));
        File.Delete(_scratch["pki/encryption.keys"]);
        Assert.Contains($"key {key.Id}, which is not in", Assert.Throws<UserException>(() => Open()).Message);
    }

    [Fact]
    public void A_key_file_elsewhere_leaves_no_key_in_the_directory_but_is_part_of_a_backup()
    {
        var pki = Open(keyFile: _scratch["elsewhere/keys"]);
        Assert.False(File.Exists(_scratch["pki/encryption.keys"]));
        Assert.Equal(File.ReadAllBytes(_scratch["elsewhere/keys"]), pki.ReadFiles()["encryption.keys"]);
        File.WriteAllText(_scratch["short"], "AAAA");
        Assert.Contains("32 bytes", Assert.Throws<UserException>(() => Open(keyFile: _scratch["short"])).Message);
    }

    [Fact]
    public void A_delivery_needs_both_the_recipient_process_and_the_ca_key()
    {
        using KeyDelivery recipient = new(), restarted = new();
        var shared = CertificateAuthority.Create(Now);
        var foreign = CertificateAuthority.Create(Now);
        var delivery = KeyDelivery.Seal(new() { ["a"] = 1 }, recipient.PublicKey, shared);
        Assert.Equal("""{"a":1}""", recipient.Open(delivery, shared)!.ToJsonString());
        Assert.Throws<InvalidDataException>(() => restarted.Open(delivery, shared));
        Assert.Throws<InvalidDataException>(() => recipient.Open(delivery, foreign));
    }

    private static bool Verifies(PkiDirectory pki, IssuedCertificate issued)
    {
        using var certificate = issued.ToCertificate();
        using var chain = new X509Chain { ChainPolicy = pki.Trust.NewPolicy() };
        return chain.Build(certificate) && !pki.Trust.RejectionOf(certificate)();
    }

    private PkiDirectory Open(int daysOff = 0, string? keyFile = null) => PkiDirectory.OpenOrCreate(
        _scratch.DirectoryPath, [], new FakeTimeProvider(Now.AddDays(daysOff)), keyFile, new LineLogger(_log.Add));
}
