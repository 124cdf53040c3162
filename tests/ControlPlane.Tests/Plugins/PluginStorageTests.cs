using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.Secrets;
using ControlPlane.Harness;
using ControlPlane.PluginHosting;
using ControlPlane.Tests.ApiServer;
using Microsoft.Extensions.Time.Testing;

namespace ControlPlane.Tests.Plugins;

/// <summary>Tests the Secrets that hold a plug-in's revisions and log.</summary>
public sealed class PluginStorageTests(ServerFixture server) : IClassFixture<ServerFixture>
{
    private IResourceClient Client => server.Host.Client;

    [Fact]
    public async Task A_failed_trial_restores_the_last_revision_that_passed_its_own()
    {
        await AddAsync("tried", "works", isTrial: true);
        await (await ReadAsync("tried")).EndTrialAsync(Client, hasFailed: false, default);
        await AddAsync("tried", "superseded", isTrial: true);
        var superseded = await ReadAsync("tried");
        foreach (var content in (string[])["waits", "crashes"]) await AddAsync("tried", content, isTrial: true);

        await superseded.EndTrialAsync(Client, hasFailed: false, default);
        await (await ReadAsync("tried")).EndTrialAsync(Client, hasFailed: true, default);

        var restored = await ReadAsync("tried");
        Assert.True(restored is { Current.Number: 5, FallbackNumber: null });
        using var scratch = new Scratch();
        await restored.UnpackAsync(Client, scratch["files"], default);
        Assert.Equal("works", File.ReadAllText(scratch["files/x.dll"]));
    }

    [Fact]
    public async Task Three_revisions_are_kept_and_a_rollback_renumbers_one()
    {
        foreach (var content in (string[])["a", "b", "c", "d"]) await AddAsync("kept", content);
        Assert.Null(await AddAsync("kept", "d"));
        var archive = await ReadAsync("kept");
        Assert.Equal([4, 3, 2], archive.Revisions.Select(revision => revision.Number));
        Assert.Equal(4, (await ListAsync("kept")).Count);

        await PluginArchive.ActivateAsync(Client, "kept", archive.Revisions[2], default);
        archive = await ReadAsync("kept");
        Assert.Equal([5, 4, 3], archive.Revisions.Select(revision => revision.Number));
        using var scratch = new Scratch();
        await archive.UnpackAsync(Client, scratch["files"], default);
        Assert.Equal("b", File.ReadAllText(scratch["files/x.dll"]));
    }

    [Fact]
    public async Task A_plugin_without_a_declaration_cannot_run_until_it_is_added_again()
    {
        await CreateHeadAsync("old", new() { ["version"] = "abc"u8.ToArray(), ["pieces"] = "2"u8.ToArray() });
        Assert.Null((await ReadAsync("old")).Current.Declaration);
        await AddAsync("old", "new", isTrial: true);
        Assert.Null((await ReadAsync("old")).Fallback);
        Assert.Equal(
            [(2, true), (1, false)],
            (await ReadAsync("old")).Revisions.Select(one => ((int)one.Number, one.CanRun)));
    }

    [Fact]
    public async Task A_corrupt_list_of_revisions_is_not_read_as_the_first_format()
    {
        await CreateHeadAsync("corrupt", new()
        {
            ["version"] = "abc"u8.ToArray(),
            ["pieces"] = "2"u8.ToArray(),
            ["revisions"] = "{"u8.ToArray(),
        });
        Assert.Null(PluginArchive.Of(await Client.GetAsync(PluginArchive.HeadOf("corrupt"), default)));
    }

    [Fact]
    public async Task The_log_is_a_ring_that_the_next_leader_continues()
    {
        var time = new FakeTimeProvider();
        var log = new PluginLog(Client, "ring", time);
        for (var i = 0; i < 300; i++)
        {
            time.Advance(TimeSpan.FromSeconds(1));
            log.Append($"{i} {new string('x', 1000)}");
            if (i % 50 == 49) await log.FlushAsync(default);
        }

        log = new(Client, "ring", time);
        log.Append("300 from the next leader");
        await log.FlushAsync(default);
        var numbers = (await LinesAsync("ring")).Select(line => int.Parse(line.Split(' ')[0])).ToList();
        Assert.Equal(16, (await ListAsync("ring")).Count);
        Assert.InRange(numbers.Count, 200, 260);
        Assert.Equal(Enumerable.Range(301 - numbers.Count, numbers.Count), numbers);
    }

    [Fact]
    public async Task A_flood_is_dropped_and_counted_but_the_exit_is_logged()
    {
        var log = new PluginLog(Client, "flood", new FakeTimeProvider());
        for (var i = 0; i < 1000; i++) log.Append(new string('x', 1023));
        log.Note("exited");
        await log.FlushAsync(default);
        var lines = await LinesAsync("flood");
        Assert.Equal(66, lines.Length);
        Assert.StartsWith("-- lines dropped: 936 ", lines[^2]);
        Assert.EndsWith(" exited", lines[^1]);
    }

    private async Task<PluginRevision?> AddAsync(string name, string content, bool isTrial = false)
    {
        using var scratch = new Scratch();
        File.WriteAllText(scratch["x.dll"], content);
        var uploaded = await PluginArchive.UploadAsync(Client, name, scratch.DirectoryPath, default);
        var declaration = new PluginDeclaration(new JsonObject { ["reconcilers"] = new JsonArray() });
        return await PluginArchive.ActivateAsync(
            Client, name, uploaded with { Declaration = declaration, Added = content }, default, isTrial);
    }

    private Task CreateHeadAsync(string name, Dictionary<string, byte[]> data) => Client.CreateAsync(
        Secret.Resource, PluginArchive.Namespace,
        PluginArchive.Encode(PluginArchive.HeadOf(name), name, PluginArchive.HeadType, data), new(), default);

    private async Task<PluginArchive> ReadAsync(string name) =>
        PluginArchive.Of(await Client.GetAsync(PluginArchive.HeadOf(name), default))!;

    private async Task<IReadOnlyList<ControlPlane.Api.Resources.ResourceObject>> ListAsync(string name) =>
        (await Client.ListAsync(Secret.Resource, new(LabelSelector: $"{PluginArchive.Label}={name}"), default)).Items;

    private async Task<string[]> LinesAsync(string name) =>
        string.Concat(PluginLogSegment.In(await ListAsync(name)).Select(segment => segment.Text)).Split('\n')[..^1];
}
