using ControlPlane.Harness.Images;

namespace ControlPlane.Conformance.Deploy;

public sealed class ImageDeployTests(ITestOutputHelper output) : IAsyncDisposable
{
    private readonly AppCluster _app = new(output);

    public ValueTask DisposeAsync() => _app.DisposeAsync();

    [SlowFact]
    public async Task A_static_site_a_prebuilt_image_and_a_Dockerfile_are_served_in_turn()
    {
        Assert.SkipWhen(TestImage.FindBinary("buildah") is null, "buildah is not installed");
        _app.Registry.Add("library/busybox", BusyBoxImage.Build());
        await _app.StartAsync();

        _app.Write("index.html", "static");
        _app.Write(".env.local", "TOKEN=secret");
        _app.Write(".gitignore", ".env*\ndraft.html");
        _app.Write("blog/index.html", "blog");
        _app.Write("blog/draft.html", "draft");
        await _app.ShellAsync("git init -q shop");
        var report = await _app.DeployAsync();
        Assert.Matches(@"(?s)Detected a static site.*Git ignores: \.env\.local, blog/draft\.html", report);
        Assert.Equal("404", await _app.FetchAsync("/blog/draft.html"));
        Assert.Equal("static", await _app.FetchAsync("/"));
        Assert.Equal("404", await _app.FetchAsync("/.env.local"));

        // This image has no shell, and does not read $PORT.
        await _app.DeployAsync("--image", "nginx:2", "--port", "80");
        Assert.Equal("version 2\n", await _app.FetchAsync("/"));

        // Buildah keeps its images in the test's directory, and needs no base image.
        File.WriteAllText(_app.Scratch["storage.conf"], $"""
            [storage]
            driver = "vfs"
            graphroot = "{_app.Scratch["storage"]}"
            runroot = "{_app.Scratch["storage-run"]}"
            """);
        _app.Environment["CONTAINERS_STORAGE_CONF"] = _app.Scratch["storage.conf"];
        _app.Environment["BUILDAH_ISOLATION"] = "chroot";
        File.Copy(TestImage.FindBinary("busybox")!, _app.Scratch["shop/busybox"]);
        _app.Write("Dockerfile", """
            FROM scratch
            COPY . /www
            RUN ["/www/busybox", "sed", "-i", "s/static/built/", "/www/index.html"]
            USER 1234
            EXPOSE 3000
            ENTRYPOINT ["/www/busybox", "httpd", "-f", "-p", "3000", "-h", "/www"]
            """);
        await _app.RunAsync(0, "app", "destroy", "-a", "shop", "--confirm", "shop");
        Assert.Contains("build: running buildah", await _app.DeployAsync());
        Assert.Equal("built", await _app.FetchAsync("/"));
        Assert.Equal("404", await _app.FetchAsync("/.env.local"));

        _app.Write("Dockerfile", "FROM scratch\nCOPY missing.txt /");
        Assert.Matches("(?s)build failed.*missing.txt", await _app.RunAsync(1, "deploy", "shop"));
        Assert.Equal("built", await _app.FetchAsync("/"));
    }
}
