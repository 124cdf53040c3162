using System.Text;
using ControlPlane.Apps.Versions;
using ControlPlane.Builds.Planning;
using ControlPlane.Builds.Sources;
using ControlPlane.Client.Configuration;
using ControlPlane.Harness;
using ControlPlane.Harness.Images;

namespace ControlPlane.Tests.Builds;

[Trait("System", "Any")]
public sealed class FileSelectionTests : IDisposable
{
    private const string Key = "-----BEGIN PRIVATE KEY-----\nAAAAAAAAAAAAAAAAAAAAAAAAAAAA\n-----END PRIVATE KEY-----\n";

    private readonly Scratch _scratch = new();

    public void Dispose() => _scratch.Dispose();

    [Fact]
    public async Task Our_kubeconfig_stays_out_in_any_encoding_unless_it_is_included()
    {
        var text = KubeConfigWriter.ToYaml("controlplane", "ann", [new Uri("https://a.test")], "ca", "crt", Key);
        var bytes = Encoding.UTF8.GetBytes(text);
        Write(".dockerignore", "other");
        Write("plain", text);
        Write("encoded", Convert.ToBase64String(bytes, Base64FormattingOptions.InsertLineBreaks));
        File.WriteAllBytes(_scratch["packed"], TestImage.Gzip(bytes));
        File.WriteAllText(_scratch["windows"], text.ReplaceLineEndings("\r\n"), Encoding.Unicode);
        var files = await SelectAsync();
        Assert.Equal([".dockerignore"], files.Paths);
        Assert.Contains(": encoded, packed, plain, windows;", Assert.Single(files.Warnings));

        Write("Appfile.yaml", "include: [pl*]");
        Assert.Equal([".dockerignore", "Appfile.yaml", "plain"], (await SelectAsync()).Paths);
    }

    [Theory]
    [InlineData("start.sh", "echo a\necho b\r\n", true)]
    [InlineData("bin/rails", "#!/usr/bin/env ruby\r\n", true)]
    [InlineData("train.py", "#!/usr/bin/env python\nprint(1)\r\n", false)]
    [InlineData("start.sh", "#!/bin/sh\nprintf 'a\\r\\n'\n", false)]
    [InlineData("main.rs", "#![no_std]\r\n", false)]
    [InlineData("gradlew", "#!/bin/sh\r\n", false)]
    [InlineData("node_modules/a/cli.js", "#!/usr/bin/env node\r\n", false)]
    public async Task A_script_that_CRLF_breaks_is_named_and_uploaded(string path, string content, bool isNamed)
    {
        Write(path, content);
        var files = await SelectAsync();
        Assert.Contains(path, files.Paths);
        Assert.Equal(isNamed, files.Warnings.Exists(one => one.Contains("CRLF") && one.Contains($": {path};")));
    }

    [Theory]
    [InlineData("a/b/notes", Key)]
    [InlineData("a/.env.production", "A=1")]
    [InlineData("a/settings", "# ours\nAPI_TOKEN=1\nB=2\n")]
    [InlineData("a/old", "--\n-- PostgreSQL database dump\n--\n")]
    [InlineData("a/settings", "A=1\nREDIS_URL=rediss://:pass@cache.test\n")]
    [InlineData("a/settings", "{\n  \"A\": \"1\",\n  \"SECRET_KEY\": \"f00dfeed\"\n}\n")]
    [InlineData("a/settings", "{\n  \"DATABASE_URL\": \"postgres://ann:pass@db.test/shop\"\n}\n")]
    [InlineData("a/old", "PGDMP of another database")]
    [InlineData("a/data", "SQLite format 3\0")]
    public async Task A_sensitive_file_stays_out_of_a_site_and_of_any_other_app(string path, string content)
    {
        Write("index.html", $"<pre>\n{Key}</pre>");
        Write(".env.example", "API_TOKEN=1");
        Write("public.json", "{\n  \"MAPS_KEY\": \"f00dfeed\",\n  \"PASSWORD\": \"Contrase\\u00f1a\"\n}\n");
        Write(path, content);
        var site = await SelectAsync();
        Assert.DoesNotContain(path, site.Paths);
        Assert.Contains($"env files: {path};", Assert.Single(site.Warnings));

        Write("Procfile", "web: node server.js");
        var app = await SelectAsync();
        Assert.DoesNotContain(path, app.Paths);
        Assert.Contains($"env files: {path};", Assert.Single(app.Warnings));
    }

    [Theory]
    [InlineData("", null)]
    [InlineData("include: [dist, '!seed']", true)]
    [InlineData("include: ['!dist', '!seed']", false)]
    public async Task A_running_release_from_before_the_rule_loses_no_file_unasked(string appfile, bool? hasBuild)
    {
        Write(".gitignore", "dist\n.env\n__pycache__");
        Write("Procfile", "web: node dist/app.js");
        Write("Appfile.yaml", appfile);
        Write("dist/app.js", "");
        Write("__pycache__/a.pyc", "");
        Write(".env", "A=1");
        Write("seed", "PGDMP of another database");
        var files = await SelectAsync();
        var settings = AppDefinition.Read(new(_scratch.DirectoryPath)).Settings;
        var earlier = new AppVersion("shop", "default", "shop:1", new Dictionary<string, string>(), 80);
        var marker = new Dictionary<string, string> { [DeployFlags.OmitsIgnored] = "true" };

        files.RequireDecision(null, settings);
        files.RequireDecision(earlier with { Flags = marker }, settings);
        var error = Record.Exception(() => files.RequireDecision(earlier, settings));

        Assert.Equal(hasBuild == true, files.Paths.Contains("dist/app.js"));
        if (hasBuild is not null) Assert.Null(error);
        else
        {
            Assert.Equal(["To keep them: include: ['dist', 'seed']", "To drop them: include: ['!dist', '!seed']"],
                Assert.IsType<UserException>(error).Details);
        }
    }

    [Fact]
    public async Task Including_one_ignored_secret_leaves_its_siblings_out()
    {
        Write(".gitignore", "secrets");
        Write("Appfile.yaml", "include: [secrets/a]");
        Write("secrets/a", "1");
        Write("secrets/b", "2");
        Assert.Equal([".gitignore", "Appfile.yaml", "secrets", "secrets/a"], (await SelectAsync()).Paths);
    }

    [Fact]
    public async Task The_generated_password_of_an_app_stays_out()
    {
        Write("login", $"shop asks for a password. Login: shop\nPassword: {new string('a', 24)}\n");
        Assert.Empty((await SelectAsync()).Paths);
    }

    [Fact]
    public async Task An_ignored_secret_need_not_be_readable_and_is_not_said_to_go_in()
    {
        Write(".gitignore", ".env\ndata");
        Write("index.html", "");
        Write(".env", "A=1");
        Write("data", "SQLite format 3\0");

        // Unlike a file mode, a lock also stops root.
        await using var locked = File.Open(_scratch[".env"], FileMode.Open, FileAccess.ReadWrite, FileShare.None);
        var files = await SelectAsync();
        Assert.Equal([".gitignore", "index.html"], files.Paths);
        Assert.All(files.Warnings, warning => Assert.StartsWith("left out", warning));
    }

    [Fact]
    public async Task A_pointer_of_Git_LFS_is_an_error()
    {
        Write("a.bin", $"version https://git-lfs.github.com/spec/v1\noid sha256:{new string('a', 64)}\nsize 5\n");
        Assert.Contains("a.bin; run `git lfs", (await Assert.ThrowsAsync<UserException>(SelectAsync)).Message);
    }

    private Task<FileSelection> SelectAsync() =>
        FileSelection.SelectAsync(new(_scratch.DirectoryPath), TestContext.Current.CancellationToken);

    private void Write(string path, string content)
    {
        Directory.CreateDirectory(Path.GetDirectoryName(_scratch[path])!);
        File.WriteAllText(_scratch[path], content);
    }
}
