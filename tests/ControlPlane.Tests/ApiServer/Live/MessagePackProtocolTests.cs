using System.Buffers;
using ControlPlane.ApiServer.Live;
using Microsoft.AspNetCore.SignalR;
using Microsoft.AspNetCore.SignalR.Protocol;

namespace ControlPlane.Tests.ApiServer.Live;

/// <summary>Compares our implementation of the protocol with ASP.NET Core's.</summary>
public sealed class MessagePackProtocolTests
{
    private static readonly MessagePackHubProtocol Reference = new();
    private static readonly MessagePackProtocol Ours = new();

    [Fact]
    public void Every_message_of_the_server_has_the_bytes_of_the_reference()
    {
        object[] items =
        [
            new LiveEvent("ADDED", "7", new("""{"a":"ü"}"""u8.ToArray())), new LiveEvent("BOOKMARK", "8", default),
            new SchedulingEvent("9", [new("a", "b", "c")], new List<WaitingPod> { new("d", "e", "f") }),
            new SchedulingEvent("9", [], []),
            .. Enumerable.Range(0, 300).Select(size => new LiveLogLine("p", "c", new('x', size * size), size > 9)),
        ];
        HubMessage[] messages =
        [
            PingMessage.Instance, CloseMessage.Empty, new CloseMessage("stopping", true), CompletionMessage.Empty("1"),
            CompletionMessage.WithError("2", "denied"), .. items.Select(item => new StreamItemMessage("3", item)),
        ];

        Assert.All(messages, message => Assert.Equal(Bytes(message), Ours.GetMessageBytes(message).ToArray()));
    }

    [Fact]
    public void Each_request_is_read_once_it_is_complete()
    {
        object[] requests =
        [
            new LiveRequest { Kind = "Pod", LabelSelector = new('ü', 200), ResourceVersion = "5", Snapshot = false },
            new LiveLogRequest { Resource = "jobs", Name = "a", TailLines = 1L << 40 }, new SchedulingRequest(),
        ];
        foreach (var request in requests)
        {
            var bytes = Bytes(new StreamInvocationMessage("1", "Any", [request]));

            Assert.All(Enumerable.Range(0, bytes.Length), size => Assert.Null(Parse(bytes[..size])));
            Assert.Equal([request], Assert.IsType<StreamInvocationMessage>(Parse(bytes, request.GetType())).Arguments);
        }
    }

    [Fact]
    public void Unknown_keys_and_messages_are_skipped_and_a_revision_can_be_a_number()
    {
        var request = new Dictionary<string, object> { ["new"] = new[] { new[] { 1.5 } }, ["resourceVersion"] = 12 };

        var message = Parse([.. Bytes(new AckMessage(1)), .. Bytes(new StreamInvocationMessage("1", "W", [request]))]);

        Assert.Equal(
            [new LiveRequest { ResourceVersion = "12" }], Assert.IsType<StreamInvocationMessage>(message).Arguments);
    }

    [Fact]
    public void A_wrong_argument_fails_only_its_call()
    {
        object[][] calls = [[], ["pods"], [new Dictionary<string, object> { ["kind"] = 1 }]];

        Assert.All(calls, arguments => Assert.IsType<InvocationBindingFailureMessage>(
            Parse(Bytes(new StreamInvocationMessage("1", "Watch", arguments)))));
    }

    [Fact]
    public void Damaged_input_raises_only_the_exception_that_closes_the_connection()
    {
        var random = new Random(1);
        for (var round = 0; round < 2000; round++)
        {
            var bytes = Bytes(new StreamInvocationMessage("1", "Watch", [new LiveRequest { Kind = "Pod" }]));
            bytes[random.Next(20)] = (byte)random.Next(256);

            var error = Record.Exception(() => Parse(bytes));

            Assert.True(error is null or InvalidDataException, $"{Convert.ToHexString(bytes)}: {error}");
        }
    }

    private static byte[] Bytes(HubMessage message) => Reference.GetMessageBytes(message).ToArray();

    private static HubMessage? Parse(byte[] bytes, Type? parameter = null)
    {
        var input = new ReadOnlySequence<byte>(bytes);
        var binder = new Binder(parameter ?? typeof(LiveRequest));
        return Ours.TryParseMessage(ref input, binder, out var read) ? read : null;
    }

    private sealed class Binder(Type parameter) : IInvocationBinder
    {
        public IReadOnlyList<Type> GetParameterTypes(string methodName) => [parameter];

        public Type GetReturnType(string invocationId) => throw new NotSupportedException();

        public Type GetStreamItemType(string streamId) => throw new NotSupportedException();
    }
}
