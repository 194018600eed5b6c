using System.Threading.Channels;
using Grpc.Core;

namespace Membership.Client.Tests;

/// <summary>A streaming call in which a client keeps renewing its lease. The test acts as the daemon and receives all requests other than renewals.</summary>
internal abstract class FakeCall<TSaid, TTold>(IServerStreamWriter<TTold> responses) : IDisposable
{
    private readonly Channel<TSaid> _said = Channel.CreateUnbounded<TSaid>();
    private readonly SemaphoreSlim _writing = new(1);   // Serializes the test's writes with the responses to lease renewals.

    /// <summary>The lease duration that each renewal request is granted. If null, renewal requests get no response.</summary>
    public TimeSpan? Time { get; set; } = TimeSpan.FromMinutes(1);

    /// <summary>Returns the client's next request that is not a lease renewal.</summary>
    public async Task<TSaid> NextAsync() => await _said.Reader.ReadAsync().AsTask().WaitAsync(TimeSpan.FromSeconds(20));

    /// <summary>Completes when the client has closed its request stream.</summary>
    public Task EndAsync() => _said.Reader.Completion.WaitAsync(TimeSpan.FromSeconds(20));

    public void End() => _said.Writer.TryComplete();

    public void Dispose()
    {
        _writing.Dispose();
        GC.SuppressFinalize(this);
    }

    protected void Keep(TSaid said) => _said.Writer.TryWrite(said);

    public async Task WriteAsync(TTold response)
    {
        await _writing.WaitAsync();
        try
        {
            await responses.WriteAsync(response);
        }
        finally
        {
            _writing.Release();
        }
    }
}
