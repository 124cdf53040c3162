using System.Text.Json.Nodes;
using ControlPlane.Harness;

namespace ControlPlane.Tests.ApiServer.Watches;

/// <summary>Reads an open watch event by event.</summary>
internal sealed class WatchStream : IDisposable
{
    private readonly HttpResponseMessage _response;
    private readonly StreamReader _reader;

    private WatchStream(HttpResponseMessage response, Stream body)
    {
        _response = response;
        _reader = new StreamReader(body);
    }

    public static async Task<WatchStream> OpenAsync(ServerFixture server, string path, string? accept = null)
    {
        using var request = new HttpRequestMessage(HttpMethod.Get, path);
        if (accept is not null) request.Headers.TryAddWithoutValidation("Accept", accept);
        var response = await server.Admin.SendAsync(request, HttpCompletionOption.ResponseHeadersRead);
        Assert.True(
            response.IsSuccessStatusCode,
            await (response.IsSuccessStatusCode ? Task.FromResult("") : response.Content.ReadAsStringAsync()));
        return new WatchStream(response, await response.Content.ReadAsStreamAsync());
    }

    /// <summary>Returns the next event, or null at the end of the stream.</summary>
    public async Task<JsonObject?> NextAsync()
    {
        using var deadline = TestTimeout.CreateSource();
        var line = await _reader.ReadLineAsync(deadline.Token);
        return line is null ? null : (JsonObject)JsonNode.Parse(line)!;
    }

    /// <summary>The next event as <c>ADDED name</c>.</summary>
    public async Task<string> NextLineAsync()
    {
        var next = await NextAsync();
        return next is null ? "end" : $"{next["type"]} {next["object"]!["metadata"]!["name"]}";
    }

    public void Dispose()
    {
        _reader.Dispose();
        _response.Dispose();
    }
}
