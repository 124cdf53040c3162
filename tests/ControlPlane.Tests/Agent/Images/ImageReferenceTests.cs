using ControlPlane.Images;

namespace ControlPlane.Tests.Agent.Images;

public sealed class ImageReferenceTests
{
    private const string Hex = "0123456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef";

    [Theory]
    [InlineData("nginx", "docker.io/library/nginx:latest")]
    [InlineData("nginx:1.27-alpine", "docker.io/library/nginx:1.27-alpine")]
    [InlineData("team/web", "docker.io/team/web:latest")]
    [InlineData("docker.io/nginx", "docker.io/library/nginx:latest")]
    [InlineData("index.docker.io/team/web:1", "docker.io/team/web:1")]
    [InlineData("localhost/web", "localhost/web:latest")]
    [InlineData("127.0.0.1:5000/web", "127.0.0.1:5000/web:latest")]
    [InlineData("registry.k8s.io/pause:3.10", "registry.k8s.io/pause:3.10")]
    [InlineData("a.example:443/b/c_d/e--f:T.1", "a.example:443/b/c_d/e--f:T.1")]
    [InlineData("nginx@sha256:" + Hex, "docker.io/library/nginx@sha256:" + Hex)]
    [InlineData("nginx:1@sha256:" + Hex, "docker.io/library/nginx:1@sha256:" + Hex)]
    public void A_short_name_expands_to_a_fully_qualified_one(string text, string whole)
    {
        Assert.Equal(whole, ImageReference.Parse(text).ToString());
        Assert.Equal(whole, ImageReference.Parse(whole).ToString());
    }

    [Theory]
    [InlineData("")]
    [InlineData("Nginx")]
    [InlineData("nginx:")]
    [InlineData("nginx:a b")]
    [InlineData("nginx:-1")]
    [InlineData("a.example/")]
    [InlineData("a.example//b")]
    [InlineData("a.example/../b")]
    [InlineData("a.example:port/b")]
    [InlineData("nginx@sha256:12")]
    [InlineData("nginx@md5:12")]
    [InlineData("nginx\n")]
    public void An_invalid_name_is_rejected_with_the_reason(string text) =>
        Assert.StartsWith($"invalid image name \"{text}\": ",
            Assert.Throws<FormatException>(() => ImageReference.Parse(text)).Message);

    [Fact]
    public async Task The_image_for_the_host_platform_is_chosen_and_attestations_are_ignored()
    {
        var index = ImageManifest.Parse("""
            {"manifests":[{"digest":"a","platform":{"os":"unknown","architecture":"unknown"}},
            {"digest":"b","platform":{"os":"linux","architecture":"arm64","variant":"v8"}},
            {"digest":"c","platform":{"os":"linux","architecture":"amd64"}}]}
            """u8);
        Assert.Equal("c", index.CandidatesFor(new("linux", "amd64")).Single().Digest);
        Assert.Equal("b", index.CandidatesFor(new("linux", "arm64")).Single().Digest);
        Assert.Equal("no image for linux/s390x; available platforms: linux/arm64/v8, linux/amd64",
            (await Assert.ThrowsAsync<InvalidDataException>(
                () => index.ResolveAsync(new("linux", "s390x"), _ => Task.FromResult(index)))).Message);
    }

    // https://kubernetes.io/docs/tasks/inject-data-application/define-command-argument-container
    [Theory]
    [InlineData("", "", "/ep-1 foo bar")]
    [InlineData("/ep-2", "", "/ep-2")]
    [InlineData("", "zoo boo", "/ep-1 zoo boo")]
    [InlineData("/ep-2", "zoo boo", "/ep-2 zoo boo")]
    public void A_pod_replaces_entry_point_and_arguments_as_in_Kubernetes(string command, string args, string words)
    {
        var program = ImageConfig.Parse("""{"config":{"Entrypoint":["/ep-1"],"Cmd":["foo","bar"]}}"""u8).Program;
        const StringSplitOptions noEmpty = StringSplitOptions.RemoveEmptyEntries;
        Assert.Equal(words,
            string.Join(' ', program.BuildArgv([.. command.Split(' ', noEmpty)], [.. args.Split(' ', noEmpty)])));
    }
}
