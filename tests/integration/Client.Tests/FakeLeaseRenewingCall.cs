using System.Threading.Channels;
using Grpc.Core;

namespace Membership.Client.Tests;

/// <summary>
/// A streaming call in which a client keeps renewing its lease. The test acts as the daemon and receives all requests other than renewals.
/// </summary>
internal abstract class FakeLeaseRenewingCall<TRequest, TResponse>(IServerStreamWriter<TResponse> responses) : IDisposable
{
    private readonly Channel<TRequest> _requests = Channel.CreateUnbounded<TRequest>();
    private readonly SemaphoreSlim _writeGate = new(1);   // Serializes the test's writes with the responses to lease renewals.

    /// <summary>The lease duration that each renewal request is granted. If null, renewal requests get no response.</summary>
    public TimeSpan? LeaseDuration { get; set; } = TimeSpan.FromMinutes(1);

    /// <summary>Returns the client's next request that is not a lease renewal.</summary>
    public async Task<TRequest> NextRequestAsync() => await _requests.Reader.ReadAsync().AsTask().WaitAsync(TimeSpan.FromSeconds(20));

    /// <summary>Completes when the client has closed its request stream.</summary>
    public Task WaitForCompletionAsync() => _requests.Reader.Completion.WaitAsync(TimeSpan.FromSeconds(20));

    public void Complete() => _requests.Writer.TryComplete();

    public void Dispose()
    {
        _writeGate.Dispose();
        GC.SuppressFinalize(this);
    }

    protected void Enqueue(TRequest request) => _requests.Writer.TryWrite(request);

    public async Task WriteAsync(TResponse response)
    {
        await _writeGate.WaitAsync();
        try
        {
            await responses.WriteAsync(response);
        }
        finally
        {
            _writeGate.Release();
        }
    }
}
