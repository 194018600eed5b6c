using System.Threading.Channels;
using Grpc.Core;

namespace Membership.Client.Tests;

/// <summary>A call in which a program asks for time again and again: the test is the daemon, and hears all else that the program says.</summary>
internal abstract class FakeCall<TSaid, TTold>(IServerStreamWriter<TTold> responses) : IDisposable
{
    private readonly Channel<TSaid> _said = Channel.CreateUnbounded<TSaid>();
    private readonly SemaphoreSlim _writing = new(1);   // the test and the answers to questions

    /// <summary>What each question is answered with; null: it is not answered.</summary>
    public TimeSpan? Time { get; set; } = TimeSpan.FromMinutes(1);

    /// <summary>The next thing it says that is no question.</summary>
    public async Task<TSaid> NextAsync() => await _said.Reader.ReadAsync().AsTask().WaitAsync(TimeSpan.FromSeconds(20));

    /// <summary>Ends when the program has said its last word.</summary>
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
