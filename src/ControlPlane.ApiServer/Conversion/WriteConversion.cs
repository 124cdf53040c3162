using System.Text.Json.Nodes;
using ControlPlane.Store;

namespace ControlPlane.ApiServer.Conversion;

/// <summary>Stops an attempt of a write, which is synchronous, until a conversion webhook has been called.</summary>
internal sealed class ConversionPendingException : Exception;

/// <summary>
/// The webhook conversions of one write: of the stored object to the request's version, and of the new object to the
/// storage version and to those that admission webhooks and policies ask for. Each is kept for later attempts.
/// </summary>
internal sealed class WriteConversion(ConversionWebhooks webhooks)
{
    private readonly Dictionary<string, JsonObject> _converted = [];
    private Func<CancellationToken, Task>? _pending;
    private Record? _existing;

    public bool IsPending => _pending is not null;

    /// <summary>Makes the call that the last attempt lacked.</summary>
    public Task CallAsync(CancellationToken cancellationToken)
    {
        var call = _pending!;
        _pending = null;
        return call(cancellationToken);
    }

    /// <exception cref="ConversionPendingException">Call <see cref="CallAsync"/> and try again.</exception>
    public Record FromStorage(Record stored, ResourceDescriptor resource)
    {
        if (_existing?.Modified == stored.Modified) return _existing;
        if (webhooks.TryConvert(stored, resource) is { } converted) return _existing = converted;
        _pending = async token => _existing = (await webhooks.ConvertAsync([stored], resource, token))[0];
        throw new ConversionPendingException();
    }

    /// <exception cref="ConversionPendingException">Call <see cref="CallAsync"/> and try again.</exception>
    public JsonObject Convert(JsonObject document, ResourceDescriptor target)
    {
        if (document.Text("apiVersion") == target.Kind.ApiVersion) return document;
        // The rest of the metadata has timestamps that differ between attempts, and a conversion cannot change it.
        var input = (JsonObject)document.DeepClone();
        input["metadata"] = ConversionWebhooks.WithLabelsOf(document, []);
        var key = $"{target.Version} {input.ToJsonString()}";
        if (!_converted.TryGetValue(key, out var output))
        {
            _pending = async token => _converted[key] = await webhooks.ConvertAsync(document, target, token);
            throw new ConversionPendingException();
        }

        var converted = (JsonObject)output.DeepClone();
        converted["metadata"] = ConversionWebhooks.WithLabelsOf(output, document.Metadata());
        return converted;
    }

    /// <summary>Repeats a step without side effects until it has the conversions that it needs.</summary>
    public async ValueTask<T> RunAsync<T>(Func<T> step, CancellationToken cancellationToken)
    {
        while (true)
        {
            try
            {
                return step();
            }
            catch (ConversionPendingException)
            {
                await CallAsync(cancellationToken);
            }
        }
    }
}
