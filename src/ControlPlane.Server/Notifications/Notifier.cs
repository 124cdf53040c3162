using System.Text;
using System.Text.Json.Nodes;
using ControlPlane.Api.Clients;
using ControlPlane.Api.Documents;
using ControlPlane.Api.Errors;
using ControlPlane.Api.Kinds.ConfigMaps;
using ControlPlane.Api.Patches;
using ControlPlane.Client;
using ControlPlane.Dashboard.Cluster;
using ControlPlane.Replica;
using Microsoft.Extensions.Logging;

namespace ControlPlane.Server.Notifications;

/// <summary>Posts the beginning and the end of each problem to one webhook. Not thread-safe.</summary>
/// <remarks>A message is recorded after it is posted, so a leader that dies in between causes a duplicate.</remarks>
internal sealed class Notifier
{
    public static readonly TimeSpan RetryInterval = TimeSpan.FromSeconds(30);

    private static readonly TimeSpan PostTimeout = TimeSpan.FromSeconds(10);

    private readonly NotificationTarget _target;
    private readonly IResourceClient _client;
    private readonly HttpMessageInvoker _http;
    private readonly TimeProvider _time;
    private readonly ILogger _logger;
    private readonly ProblemTracker _tracker;
    private string _postedAt;
    private string _error = "";
    private long? _failedAt;
    private bool _isRecorded = true;

    private Notifier(
        NotificationTarget target, IReadOnlyDictionary<string, string>? status, IResourceClient client,
        HttpMessageInvoker http, TimeProvider time, ILogger logger)
    {
        _target = target;
        _client = client;
        _http = http;
        _time = time;
        _logger = logger;
        _postedAt = status?.GetValueOrDefault(NotificationStatus.PostedKey) ?? "";
        var open = status?.GetValueOrDefault(NotificationStatus.OpenKey) ?? "";
        _tracker = new(open.Split('\n').Select(Announcement.Parse).OfType<Announcement>(), time);
    }

    /// <summary>Continues where the last leader stopped. A new target has been told nothing.</summary>
    public static async Task<Notifier> ResumeAsync(
        NotificationTarget target, IResourceClient client, HttpMessageInvoker http, TimeProvider time, ILogger logger,
        CancellationToken stop)
    {
        var status = (await client.FindAsync<ConfigMap>(NotificationStatus.Key, stop))?.Data;
        var isSameTarget = status?.GetValueOrDefault(NotificationStatus.TargetKey) == target.Id;
        return new(target, isSameTarget ? status : null, client, http, time, logger);
    }

    /// <summary>Posts what has changed, in one message. Call it every few seconds.</summary>
    /// <param name="problems">All current problems, most important first.</param>
    public async Task NotifyAsync(IEnumerable<ClusterProblem> problems, CancellationToken stop)
    {
        var changes = _tracker.Observe(problems.Where(problem => problem.CausedBy is null && !problem.IsQueued));
        if (_failedAt is null || _time.GetElapsedTime(_failedAt.Value) >= RetryInterval)
        {
            if (_postedAt == "")
            {
                await TryPostAsync(SlackMessage.Greeting(_target.Name), stop);
            }
            else if (!changes.IsEmpty && await TryPostAsync(SlackMessage.Of(_target.Name, changes), stop))
            {
                _tracker.MarkPosted(changes);
            }
        }

        if (!_isRecorded) await RecordAsync(stop);
    }

    private async Task<bool> TryPostAsync(JsonObject message, CancellationToken stop)
    {
        var error = await PostAsync(message, stop);
        _isRecorded = false;
        if (error is null)
        {
            _postedAt = Timestamps.Format(_time.GetUtcNow());
            _error = "";
            _failedAt = null;
            return true;
        }

        if (error != _error) _logger.LogWarning("cannot post a notification: {Reason}", error);
        _error = error;
        _failedAt = _time.GetTimestamp();
        return false;
    }

    // Returns the error, or null. It names only the host, because the URL's path is a credential.
    private async Task<string?> PostAsync(JsonObject message, CancellationToken stop)
    {
        var host = _target.Url.Authority;
        using var timeout = new CancellationTokenSource(PostTimeout, _time);
        using var either = CancellationTokenSource.CreateLinkedTokenSource(stop, timeout.Token);
        using var request = new HttpRequestMessage(HttpMethod.Post, _target.Url);
        request.Content = new StringContent(message.ToJsonString(), Encoding.UTF8, "application/json");
        try
        {
            using var response = await _http.SendAsync(request, either.Token);
            return response.IsSuccessStatusCode ? null : $"{host} responded with {(int)response.StatusCode}";
        }
        catch (HttpRequestException failure)
        {
            return $"cannot reach {host}: {failure.GetBaseException().Message}";
        }
        catch (OperationCanceledException) when (!stop.IsCancellationRequested)
        {
            return $"{host} did not respond within {PostTimeout.TotalSeconds} s";
        }
    }

    private async Task RecordAsync(CancellationToken stop)
    {
        var key = NotificationStatus.Key;
        var document = new JsonObject
        {
            ["apiVersion"] = "v1",
            ["kind"] = "ConfigMap",
            ["metadata"] = new JsonObject { ["name"] = key.Name },
            ["data"] = new JsonObject
            {
                [NotificationStatus.TargetKey] = _target.Id,
                [NotificationStatus.PostedKey] = _postedAt,
                [NotificationStatus.ErrorKey] = _error,
                [NotificationStatus.OpenKey] = string.Join('\n', _tracker.Open.Select(one => one.ToLine())),
            },
        };
        try
        {
            var query = new WriteQuery(key.Name) { Force = true };
            await _client.PatchAsync(key, null, PatchKind.Apply, JsonBytes.Of(document), query, stop);
            _isRecorded = true;
        }
        catch (Exception failure) when (failure is ApiException or StoreUnavailableException)
        {
            // A full store must not stop notifications. The next call tries again.
            _logger.LogDebug("cannot record the notifications yet: {Reason}", failure.Message);
        }
    }
}
