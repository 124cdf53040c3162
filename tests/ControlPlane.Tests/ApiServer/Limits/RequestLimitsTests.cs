using System.Net;
using ControlPlane.ApiServer.Authentication;
using ControlPlane.ApiServer.Limits;
using ControlPlane.Harness;
using Microsoft.AspNetCore.Http;
using Microsoft.Extensions.Time.Testing;

namespace ControlPlane.Tests.ApiServer.Limits;

public sealed class RequestLimitsTests
{
    /// <param name="name">Each request has its own address, and its number in place of <c>#</c>.</param>
    [Theory]
    [InlineData("system:serviceaccount:red:a", 64, "system:serviceaccount:red:b")]
    [InlineData("system:serviceaccount:red:a#", 128, "system:serviceaccount:blue:a")]
    [InlineData("red", 160, "blue")]
    public async Task A_team_gets_no_more_seats_from_more_pods_or_ServiceAccounts(string name, int seats, string other)
    {
        var limits = new RequestLimits(TimeSpan.FromMinutes(1), 400, 200, new FakeTimeProvider());
        var end = new TaskCompletionSource();
        var servedCount = 0;
        var requests = Enumerable.Range(1, 190).Select(number => WriteAsync(name, number)).ToList();
        Assert.Equal(seats, servedCount);
        requests.Add(WriteAsync(other, 1));
        Assert.Equal(seats + 1, servedCount);

        end.SetResult();
        await Task.WhenAll(requests).OrTimeoutAsync();
        Assert.Equal(requests.Count, servedCount);

        Task WriteAsync(string user, int number)
        {
            var http = new DefaultHttpContext();
            http.Request.Method = "POST";
            http.Connection.RemoteIpAddress = new IPAddress(number);
            return limits.ServeAsync(http, new Caller(user.Replace("#", $"{number}"), []), () =>
            {
                Interlocked.Increment(ref servedCount);
                return end.Task;
            });
        }
    }
}
