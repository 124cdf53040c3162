using ControlPlane.Harness;

namespace ControlPlane.Conformance.Operations;

/// <summary>An S3 server with the bucket <c>backups</c>, on fixed ports of the loopback interface.</summary>
internal static class SeaweedFs
{
    public const int Port = 8333;

    private const string Command = "server -dir=s3 -ip=127.0.0.1 -s3 -s3.config=s3.json -master.telemetry=false "
        + "-master.volumeSizeLimitMB=500 -volume.max=30 -filer.localSocket=filer.sock -s3.localSocket=s3.sock";

    public static Dictionary<string, string> Variables => new()
    {
        ["AWS_ACCESS_KEY_ID"] = "drill",
        ["AWS_SECRET_ACCESS_KEY"] = "secret",
        ["AWS_ENDPOINT_URL_S3"] = $"http://127.0.0.1:{Port}",
        ["AWS_SESSION_TOKEN"] = "",
    };

    public static async Task<BinaryProcess> StartAsync(Scratch scratch)
    {
        File.WriteAllText(scratch["s3.json"], """
            {"identities": [{"name": "drill", "credentials": [{"accessKey": "drill", "secretKey": "secret"}],
                "actions": ["Admin", "Read", "Write", "List"]}]}
            """);
        Directory.CreateDirectory(scratch["s3"]);
        var direct = new Dictionary<string, string> { ["no_proxy"] = "*" };
        var server = BinaryProcess.Start("weed", scratch.DirectoryPath, direct, Command.Split(' '));
        try
        {
            await server.WaitForLineAsync("Start Seaweed S3 API Server");
            var created = await BinaryProcess.RunAsync("sh", scratch.DirectoryPath, direct,
                ["-c", "echo s3.bucket.create -name backups | weed shell -master=127.0.0.1:9333"]);
            Assert.True(created.ExitCode == 0, $"{created}");
            return server;
        }
        catch
        {
            await server.DisposeAsync();
            throw;
        }
    }
}
