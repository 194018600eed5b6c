using Membership.Cpg;
using Membership.Daemon.Infrastructure;
using Membership.Daemon.Ring;
using Membership.Linux;
using Membership.Totem;

namespace Membership.Daemon.Tests.Ring;

public sealed class MailboxTests
{
    [Fact]
    public void No_wakeup_is_lost_however_the_threads_interleave()
    {
        const int Posts = 20_000;
        var mailbox = new RingThreadMailbox(64);
        var poster = new Thread(() =>
        {
            for (var i = 0; i < Posts; i++)
            {
                while (!mailbox.SubmissionQueue.Writer.TryWrite(default)) Thread.Yield();
                mailbox.WakeForSubmit();
                if (i % 64 == 0) Thread.Yield();
            }
        });
        using var poll = new PollSet(1);
        poster.Start();

        var taken = 0;
        while (taken < Posts)
        {
            // This wait has no timeout. A lost wake-up hangs here, and the test run's time limit reports it.
            Wait(mailbox, poll, wantsSubmits: true, null);
            while (mailbox.SubmissionQueue.Reader.TryRead(out _)) taken++;
        }

        poster.Join();
        Assert.Equal(Posts, taken);
    }

    [Fact]
    public void While_the_node_accepts_no_messages_only_commands_wake_the_ring_thread()
    {
        var mailbox = new RingThreadMailbox(64);
        using var poll = new PollSet(1);
        Assert.True(mailbox.TryBeginWait(wantsSubmits: false));

        mailbox.SubmissionQueue.Writer.TryWrite(default);
        mailbox.WakeForSubmit();
        Assert.False(IsWoken(mailbox, poll));
        mailbox.RequestLeave();

        Assert.True(IsWoken(mailbox, poll));
    }

    [Fact]
    public void Busy_ring_thread_is_not_woken_and_sees_pending_messages_before_it_waits()
    {
        var mailbox = new RingThreadMailbox(64);
        using var poll = new PollSet(1);

        mailbox.SubmissionQueue.Writer.TryWrite(default);
        mailbox.WakeForSubmit();

        Assert.False(IsWoken(mailbox, poll));
        Assert.False(mailbox.TryBeginWait(wantsSubmits: true));
    }

    [Theory]
    [InlineData("leave")]
    [InlineData("stop")]
    [InlineData("reserved")]
    [InlineData("failed")]
    public void Urgent_signal_that_arrives_just_before_the_wait_prevents_the_wait(string signal)
    {
        var mailbox = new RingThreadMailbox(64);
        mailbox.AcknowledgeUrgentSignals();

        switch (signal)
        {
            case "leave": mailbox.RequestLeave(); break;
            case "stop": mailbox.RequestStop(); break;
            case "reserved": mailbox.NotifyReservationPersisted(7); break;
            default: mailbox.NotifyReservationFailed("full"); break;
        }

        Assert.False(mailbox.TryBeginWait(wantsSubmits: true));
        mailbox.AcknowledgeUrgentSignals();
        Assert.True(mailbox.TryBeginWait(wantsSubmits: true));
    }

    [Fact]
    public void Close_fails_pending_submissions_and_rejects_new_ones()
    {
        var mailbox = new RingThreadMailbox(64);
        var sink = new LastResultSink();
        mailbox.SubmissionQueue.Writer
            .TryWrite(new Submission(default, DeliveryLevel.Agreed, 0, sink, 3, FollowingPayloads: new byte[] { 0x12, 0, 0x12, 1, 7 }));

        mailbox.Close(new RingStoppedException("over"));

        Assert.Equal((5UL, GroupRequestStatus.NotRunning), sink.LastResult);
        Assert.False(mailbox.SubmissionQueue.Writer.TryWrite(default));
    }

    [Fact]
    public async Task Submissions_over_the_byte_limit_wait_until_earlier_ones_are_read()
    {
        const int Size = 1024 * 1024;
        var mailbox = new RingThreadMailbox(4096);
        var large = new Submission(new byte[Size], DeliveryLevel.Agreed, 0, new LastResultSink(), 0);
        for (var bytes = 0L; bytes < RingThreadMailbox.SubmitBytesMax; bytes += Size)
            Assert.True(mailbox.SubmissionQueue.Writer.TryWrite(large));

        Assert.False(mailbox.SubmissionQueue.Writer.TryWrite(large));
        Assert.True(mailbox.SubmissionQueue.Writer.TryWrite(default));   // an empty message uses none of the byte budget
        var waiting = mailbox.SubmissionQueue.Writer.WriteAsync(large).AsTask();
        using var cancelled = new CancellationTokenSource();
        var cancelledWrite = mailbox.SubmissionQueue.Writer.WriteAsync(large, cancelled.Token).AsTask();
        Assert.False(waiting.IsCompleted);
        await cancelled.CancelAsync();
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => cancelledWrite);
        Assert.Equal(RingThreadMailbox.SubmitBytesMax, mailbox.QueuedSubmissionBytes);

        Assert.True(mailbox.SubmissionQueue.Reader.TryRead(out _));
        await waiting.WaitAsync(TimeSpan.FromSeconds(30));

        Assert.Equal(RingThreadMailbox.SubmitBytesMax, mailbox.QueuedSubmissionBytes);
        while (mailbox.SubmissionQueue.Reader.TryRead(out _)) continue;
        Assert.Equal(0, mailbox.QueuedSubmissionBytes);
    }

    [Fact]
    public async Task Close_fails_a_submission_that_is_waiting_at_the_byte_limit()
    {
        var mailbox = new RingThreadMailbox(4096);
        var large = new Submission(new byte[RingThreadMailbox.SubmitBytesMax], DeliveryLevel.Agreed, 0, new LastResultSink(), 0);
        Assert.True(mailbox.SubmissionQueue.Writer.TryWrite(large));
        var waiting = mailbox.SubmissionQueue.Writer.WriteAsync(large).AsTask();

        mailbox.Close(new RingStoppedException("over"));

        await Assert.ThrowsAsync<System.Threading.Channels.ChannelClosedException>(() => waiting.WaitAsync(TimeSpan.FromSeconds(30)));
        Assert.Equal(0, mailbox.QueuedSubmissionBytes);
    }

    [Fact]
    [Trait("Depth", "daemons")]
    public void Poll_returns_within_a_millisecond_of_its_timeout()
    {
        var clock = new MonotonicClock();
        using var poll = new PollSet(1);
        Libc.UseExactTimers();
        var lateness = Enumerable.Range(0, 50).Select(_ =>
        {
            var start = clock.Now;
            poll.Wait(2_300_000);
            return (clock.Now - start).TotalMilliseconds - 2.3;
        }).Order().ToArray();

        Assert.True(lateness[0] >= 0, $"{-lateness[0]} ms early");
        Assert.InRange(lateness[0], 0, 1); // check the best of 50: a busy host may delay some waits, but a rounded timeout would delay all
    }

    private static void Wait(RingThreadMailbox mailbox, PollSet poll, bool wantsSubmits, long? nanoseconds)
    {
        poll.Clear();
        poll.Add(mailbox.Descriptor, Libc.PollIn);
        if (!mailbox.TryBeginWait(wantsSubmits)) return;
        poll.Wait(nanoseconds);
        mailbox.EndWait();
        if (poll.GetReadyEvents(0) != 0) mailbox.ResetEventFd();
    }

    private static bool IsWoken(RingThreadMailbox mailbox, PollSet poll)
    {
        poll.Clear();
        poll.Add(mailbox.Descriptor, Libc.PollIn);
        poll.Wait(0);
        return poll.GetReadyEvents(0) != 0;
    }

    private sealed class LastResultSink : ISubmitResultSink
    {
        public (ulong, GroupRequestStatus) LastResult { get; private set; }

        public void OnSubmitResult(ulong tag, SendResult result, bool isLast) => LastResult = (tag, result.Status);
    }
}
