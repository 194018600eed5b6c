using Membership.Exploration.Hosts.Steering;
using Membership.Exploration.Hosts.Suites;
using Membership.Explorer;

namespace Membership.Exploration.Hosts;

/// <summary>Lists the suites that explore the asynchronous code of the daemon and the client library.</summary>
public sealed class HostSuites : ISuiteProvider
{
    private const int SessionStepsMax = 600;

    /// <inheritdoc/>
    public IEnumerable<ExplorationSuite> All =>
    [
        CreateExhaustiveSuite(
            "wakeups-signal", nameof(ThreadHandoffSuites.Signal), "a waiter never misses a signal that is raised while the signal is armed",
            20_000),
        CreateExhaustiveSuite(
            "wakeups-reader", nameof(ThreadHandoffSuites.Reader),
            "a session reads each record of its groups once and in order, and never misses a wake-up", 100_000),
        CreateExhaustiveSuite(
            "wakeups-resume", nameof(ThreadHandoffSuites.Resume),
            "a watch that resumes after a disconnect reads each record once and in order, and never misses a wake-up", 100_000),
        CreateExhaustiveSuite(
            "wakeups-gate", nameof(ThreadHandoffSuites.Gate),
            "a closing stream limiter reports completion only when no stream is open, and admits no stream afterwards", 50_000),
        CreateExhaustiveSuite(
            "wakeups-mailbox", nameof(ThreadHandoffSuites.Mailbox),
            "the ring thread does not sleep while a message, a command or a leave request is pending", 300_000),
        CreateExhaustiveSuite(
            "wakeups-writer", nameof(ThreadHandoffSuites.Writer),
            "requests from several threads are written by one thread at a time, and none stays unwritten", 100_000),
        CreateExhaustiveSuite(
            "wakeups-receipts", nameof(ThreadHandoffSuites.Receipts),
            "when a receipt window ends, every message has had exactly one receipt, in send order", 300_000),
        CreateSessionSuite(
            "sessions-subscribe", nameof(Suites.GroupSessionSuites.Subscribe),
            "a client that joins while the other node leaves or crashes becomes a member, gets its receipts, "
            + "and sees the same messages as the other members"),
        CreateSessionSuite(
            "sessions-threads", nameof(Suites.GroupSessionSuites.Threads),
            "sessions miss no event and never hang when they are preempted at accesses to state shared with the ring thread"),
        CreateSessionSuite(
            "sessions-cancel", nameof(Suites.GroupSessionSuites.Cancel),
            "a client that crashes while sending is reported to the other members as process-down, and its session is cleaned up"),
        CreateSessionSuite(
            "sessions-vanish", nameof(Suites.GroupSessionSuites.Vanish),
            "a client that disconnects while the daemon writes to it does not block other clients"),
        CreateSessionSuite(
            "sessions-stop", nameof(Suites.GroupSessionSuites.Stop),
            "when the daemon stops, every session ends with a reason, every message has a response, and new sessions are rejected"),
        CreateSessionSuite(
            "sessions-stop-large", nameof(Suites.GroupSessionSuites.StopLarge),
            "a session ends with a reason when the daemon stops, even if it is sending more bytes than the ring thread's queue holds"),
        CreateSessionSuite(
            "sessions-credit", nameof(Suites.GroupSessionSuites.Credit),
            "the bytes in flight never exceed the flow control window, and all events arrive once the client grants credit"),
        CreateSampledSuite(
            typeof(Suites.FastPathSessionSuites), "lanes-end", nameof(Suites.FastPathSessionSuites.End),
            "a session on the fast-path socket ends with all its receipts or with a reason, whichever side ends it, and is cleaned up"),
        CreateClientSuite(
            "client-dispose", nameof(Suites.ClientLibrarySuites.Dispose),
            "disposing a client completes and leaves nothing pending, whatever happens to its connection"),
        CreateClientSuite(
            "client-cancel", nameof(Suites.ClientLibrarySuites.CancelSend),
            "the outcome that a sender gets for a message matches what the group received"),
        CreateClientSuite(
            "client-stop", nameof(Suites.ClientLibrarySuites.StopDaemon),
            "if the sender's daemon leaves, the outcome that the sender gets for a message matches what the other members received"),
        CreateClientSuite(
            "client-reconnect", nameof(Suites.ClientLibrarySuites.Reconnect),
            "updates arrive once and in order, and an interruption is reported wherever updates may be missing"),
        CreateSampledSuite(
            typeof(ConfigurationReloadSuites), "reload-view-change", nameof(ConfigurationReloadSuites.DuringViewChange),
            "after overlapping reloads, the daemon uses the keys that it reports, and nodes with those keys form one view"),
        CreateCanarySuite(
            "canary-host-cancelled", nameof(HostCanarySuites.Cancelled),
            "Every iteration runs its checks. Deliberate bug: the main actor is cancelled first."),
        CreateCanarySuite(
            "canary-host-unobserved", nameof(HostCanarySuites.Unobserved),
            "No actor fails. Deliberate bug: an actor that is never awaited throws."),
    ];

    private static ExplorationSuite CreateCanarySuite(string name, string method, string property) => new()
    {
        Name = name,
        CheckedProperty = property,
        RunIteration = RewrittenAssemblyLoader.GetSuite(typeof(HostCanarySuites), method),
        StepsMax = 20,
        MustFail = true,
    };

    private static ExplorationSuite CreateExhaustiveSuite(string name, string method, string property, long exhaustedWithin) => new()
    {
        Name = name,
        CheckedProperty = property,
        RunIteration = RewrittenAssemblyLoader.GetSuite(typeof(ThreadHandoffSuites), method),
        Strategies = "dfs",
        IterationsToExhaustMax = exhaustedWithin,
    };

    private static ExplorationSuite CreateSessionSuite(string name, string method, string property) =>
        CreateSampledSuite(typeof(Suites.GroupSessionSuites), name, method, property);

    private static ExplorationSuite CreateClientSuite(string name, string method, string property) =>
        CreateSampledSuite(typeof(Suites.ClientLibrarySuites), name, method, property);

    private static ExplorationSuite CreateSampledSuite(Type type, string name, string method, string property) => new()
    {
        Name = name,
        CheckedProperty = property,
        RunIteration = RewrittenAssemblyLoader.GetSuite(type, method),
        StepsMax = SessionStepsMax,
        LivenessStepsMax = 20_000,
    };
}
