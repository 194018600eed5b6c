using System.Collections.Concurrent;
using System.Threading.Channels;

namespace Membership.Daemon.Nodes;

/// <summary>The clients that must consent before an operator's request stops the daemon. Thread-safe.</summary>
internal sealed class StopGuards(TimeProvider time)
{
    /// <summary>A guard that is silent for this long objects. The time is shorter than the default timeout of a client's call.</summary>
    public static readonly TimeSpan AnswerTimeout = TimeSpan.FromSeconds(3);

    private readonly ConcurrentDictionary<Guard, bool> _guards = new();
    private ulong _lastQuestion;

    /// <summary>Adds a guard until it is disposed.</summary>
    /// <param name="client">Identifies the client to the operator.</param>
    public Guard Register(string client)
    {
        var guard = new Guard(this, client);
        _guards[guard] = true;
        return guard;
    }

    /// <summary>Asks all guards, and returns their objections.</summary>
    public async Task<IReadOnlyList<string>> AskAsync(CancellationToken cancellationToken)
    {
        var question = Interlocked.Increment(ref _lastQuestion);
        var answers = await Task.WhenAll(_guards.Keys.Select(guard => guard.AskAsync(question, time, cancellationToken)));
        return [.. answers.OfType<string>()];
    }

    /// <summary>One client's registration. A client that disconnects no longer objects.</summary>
    internal sealed class Guard(StopGuards owner, string client) : IDisposable
    {
        /// <summary>Beyond this number, the oldest unsent question is dropped and times out.</summary>
        private const int UnsentQuestionsMax = 16;

        private readonly ConcurrentDictionary<ulong, TaskCompletionSource<string?>> _answers = new();
        private readonly Channel<ulong> _questions = Channel.CreateBounded<ulong>(
            new BoundedChannelOptions(UnsentQuestionsMax) { FullMode = BoundedChannelFullMode.DropOldest });

        /// <summary>The questions to send to the client. Completes when the guard is disposed.</summary>
        public ChannelReader<ulong> Questions => _questions.Reader;

        /// <param name="objection">Null if the client consents.</param>
        public void Answer(ulong question, string? objection) => _answers.GetValueOrDefault(question)?.TrySetResult(objection);

        public async Task<string?> AskAsync(ulong question, TimeProvider clock, CancellationToken cancellationToken)
        {
            var answer = _answers[question] = new TaskCompletionSource<string?>(TaskCreationOptions.RunContinuationsAsynchronously);
            try
            {
                return _questions.Writer.TryWrite(question) ? await answer.Task.WaitAsync(AnswerTimeout, clock, cancellationToken) : null;
            }
            catch (TimeoutException)
            {
                return $"the client {client} did not answer within {AnswerTimeout.TotalSeconds} s";
            }
            finally
            {
                _answers.TryRemove(question, out _);
            }
        }

        public void Dispose()
        {
            owner._guards.TryRemove(this, out _);
            _questions.Writer.TryComplete();
            foreach (var answer in _answers.Values) answer.TrySetResult(null);
        }
    }
}
