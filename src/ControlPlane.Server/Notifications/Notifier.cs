using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.ConfigMaps;
using ControlPlane.Health.Problems;
using ControlPlane.Replica;
using Microsoft.Extensions.Logging;

namespace ControlPlane.Server.Notifications;

/// <summary>Posts the beginning and the end of each problem to one webhook, and reminders. Not thread-safe.</summary>
/// <remarks>A message is recorded after it is posted, so a leader that dies in between causes a duplicate.</remarks>
internal sealed class Notifier
{
    public static readonly TimeSpan RetryInterval = TimeSpan.FromSeconds(30);

    public static readonly TimeSpan ReminderInterval = TimeSpan.FromDays(7);
    public static readonly TimeSpan HeartbeatInterval = TimeSpan.FromMinutes(1);

    private const string FieldManager = "controlplane-notifier";

    // How long it takes at most until the end of a silence has an effect. A new one is read before every post.
    private static readonly TimeSpan SilencesAgeMax = TimeSpan.FromSeconds(5);

    private readonly NotificationTarget _target;
    private readonly IResourceClient _client;
    private readonly OutboundUrl _webhook;
    private readonly TimeProvider _time;
    private readonly ILogger _logger;
    private readonly ProblemTracker _objects;
    private readonly ProblemTracker _surveys;
    private HealthReport? _survey;
    private Silences _silences = new([]);
    private long? _silencesReadAt;
    private DateTimeOffset? _remindedAt;
    private string _postedAt;
    private string _error = "";
    private long? _failedAt;
    private long? _heartbeatAt;
    private string _heartbeatResult = "";
    private bool _isRecorded = true;

    private Notifier(
        NotificationTarget target, IReadOnlyDictionary<string, string>? status, IResourceClient client,
        OutboundUrl webhook, TimeProvider time, ILogger logger)
    {
        _target = target;
        _client = client;
        _webhook = webhook;
        _time = time;
        _logger = logger;
        _postedAt = status?.GetValueOrDefault(NotificationStatus.PostedKey) ?? "";
        var reminded = status?.GetValueOrDefault(NotificationStatus.RemindedKey) ?? "";
        _remindedAt = Timestamps.TryParse(reminded, out var remindedAt) ? remindedAt : null;
        var open = NotificationStatus.OpenIn(status).ToLookup(one => ObjectProblemId.Parse(one.Id) is null);
        _objects = new(open[false], time);
        _surveys = new(open[true], time);
    }

    /// <summary>Is requested every minute, so that an outside monitor notices when that stops. Null for none.</summary>
    public OutboundUrl? Heartbeat { get; set; }

    private IEnumerable<Announcement> Open => _objects.Open.Concat(_surveys.Open);

    /// <summary>Continues where the last leader stopped. A new target has been told nothing.</summary>
    public static async Task<Notifier> ResumeAsync(
        NotificationTarget target, IResourceClient client, OutboundUrl webhook, TimeProvider time, ILogger logger,
        CancellationToken stop)
    {
        var status = (await client.FindAsync<ConfigMap>(NotificationStatus.Key, stop))?.Data;
        var isSameTarget = status?.GetValueOrDefault(NotificationStatus.TargetKey) == target.Id;
        return new(target, isSameTarget ? status : null, client, webhook, time, logger);
    }

    /// <summary>Posts what has changed, in one message. Call it every few seconds.</summary>
    /// <param name="objects">The current problems of objects and servers.</param>
    /// <param name="survey">The latest survey's, or null if there is none yet. Each instance counts once.</param>
    public async Task NotifyAsync(HealthReport objects, HealthReport? survey, CancellationToken stop)
    {
        if (_objects.Observe(objects)) _isRecorded = false;
        if (survey is not null && !ReferenceEquals(survey, _survey))
        {
            _survey = survey;
            if (_surveys.Observe(survey)) _isRecorded = false;
        }

        if (_failedAt is null || _time.GetElapsedTime(_failedAt.Value) >= RetryInterval)
        {
            if (_postedAt == "") await TryPostAsync(SlackMessage.Greeting(_target.Name), stop);
            else if (await PostChangesAsync(stop)) await RemindAsync(stop);
        }

        await SendHeartbeatAsync(stop);
        if (!_isRecorded) await RecordAsync(stop);
    }

    // Returns false if the webhook failed.
    private async Task<bool> PostChangesAsync(CancellationToken stop)
    {
        var areSilencesOld = _silencesReadAt is { } readAt && _time.GetElapsedTime(readAt) >= SilencesAgeMax;
        if (!areSilencesOld && _objects.Pending(_silences).IsEmpty && _surveys.Pending(_silences).IsEmpty) return true;

        await ReadSilencesAsync(stop);
        var ofObjects = _objects.Pending(_silences);
        var ofSurveys = _surveys.Pending(_silences);
        var begun = ofObjects.Begun.Concat(ofSurveys.Begun).OrderByDescending(problem => problem.Severity);
        var changes = new ProblemChanges([.. begun], [.. ofObjects.Ended, .. ofSurveys.Ended]);
        if (changes.IsEmpty) return true;
        if (!await TryPostAsync(SlackMessage.Of(_target.Name, changes, _target.Dashboard), stop)) return false;
        _objects.MarkPosted(ofObjects);
        _surveys.MarkPosted(ofSurveys);
        return true;
    }

    // One message lists all lasting problems, so that their number does not make reminders frequent.
    private async Task RemindAsync(CancellationToken stop)
    {
        var now = _time.GetUtcNow();
        if (!Open.Any())
        {
            SetRemindedAt(null);
            return;
        }

        if (_remindedAt is { } last)
        {
            // A time in the future comes from a wrong clock. A new leader first has to survey.
            if ((now - last).Duration() < ReminderInterval || _survey is null) return;
            await ReadSilencesAsync(stop);
            var lasting = _objects.Lasting.Concat(_surveys.Lasting).Where(problem => !_silences.Cover(problem))
                .OrderByDescending(problem => problem.Severity).ToList();
            if (lasting.Count > 0 && !await TryPostAsync(SlackMessage.Reminder(_target.Name, lasting), stop)) return;
        }

        SetRemindedAt(now);
    }

    private void SetRemindedAt(DateTimeOffset? time)
    {
        if (time != _remindedAt) _isRecorded = false;
        _remindedAt = time;
    }

    private async Task ReadSilencesAsync(CancellationToken stop)
    {
        try
        {
            var status = (await _client.FindAsync<ConfigMap>(NotificationStatus.Key, stop))?.Data;
            var lines = status?.GetValueOrDefault(NotificationStatus.SilencesKey);
            var silences = ProblemSilence.ParseLines(lines, _time.GetUtcNow()).ToList();
            _silences = new(silences);
            _silencesReadAt = silences.Count > 0 ? _time.GetTimestamp() : null;
        }
        catch (Exception failure) when (failure is ApiException or StoreUnavailableException)
        {
            _logger.LogDebug("cannot read the silences, so the last ones apply: {Reason}", failure.Message);
        }
    }

    private async Task<bool> TryPostAsync(JsonObject message, CancellationToken stop)
    {
        var error = await _webhook.PostAsync(message, stop);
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

    // Withheld while posting fails, so that the monitor also notices a broken webhook.
    private async Task SendHeartbeatAsync(CancellationToken stop)
    {
        var isDue = _heartbeatAt is not { } last || _time.GetElapsedTime(last) >= HeartbeatInterval;
        if (Heartbeat is null || !isDue || _failedAt is not null) return;
        _heartbeatAt = _time.GetTimestamp();
        var result = await Heartbeat.GetAsync(stop) ?? NotificationStatus.HeartbeatAccepted;
        if (result != _heartbeatResult) _isRecorded = false;
        _heartbeatResult = result;
    }

    private async Task RecordAsync(CancellationToken stop)
    {
        var data = new JsonObject
        {
            [NotificationStatus.TargetKey] = _target.Id,
            [NotificationStatus.PostedKey] = _postedAt,
            [NotificationStatus.ErrorKey] = _error,
            [NotificationStatus.HeartbeatKey] = _heartbeatResult,
            [NotificationStatus.OpenKey] = string.Join('\n', Open.Select(one => one.ToLine())),
            [NotificationStatus.RemindedKey] = _remindedAt is { } time ? Timestamps.Format(time) : "",
        };
        try
        {
            await NotificationStatus.ApplyAsync(_client, FieldManager, data, resourceVersion: null, stop);
            _isRecorded = true;
        }
        catch (Exception failure) when (failure is ApiException or StoreUnavailableException)
        {
            // A full store must not stop notifications. The next call tries again.
            _logger.LogDebug("cannot record the notifications yet: {Reason}", failure.Message);
        }
    }
}
