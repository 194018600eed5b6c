using System.Diagnostics;
using System.Globalization;
using Membership.Daemon.Infrastructure;
using Membership.Daemon.State;

namespace Membership.Daemon.Tests.State;

/// <summary>Tests that ring sequence numbers are never reused, however the state files are damaged.</summary>
[Collection(NonParallelCollection.Name)]   // starts processes
public sealed class StateDirectoryTests
{
    private const ulong SafetyMargin = StateDirectory.SequencesSkippedOnLostCopy;

    [Fact]
    public void First_start_begins_at_sequence_zero_if_the_clock_is_implausible()
    {
        using var temporary = new TemporaryStateDirectory();

        using var state = temporary.Open();

        Assert.Equal(0UL, state.RingSequence);
        Assert.Null(state.LoadWarning);
        Assert.True(
            StateDirectory.ReservationFileFormat.TryDecode(File.ReadAllBytes(temporary.GetFilePath("ring.0")), out _, out var written));
        Assert.Equal(0UL, written.UpTo);
    }

    [Theory]
    [InlineData(2019, 0)]
    [InlineData(2021, 366 * 86400)]
    [InlineData(2087, 2114380800)]
    [InlineData(2089, 0)]
    public void New_directory_seeds_the_sequence_from_the_clock_so_fencing_tokens_rise_after_state_loss(int year, ulong sequence)
    {
        using var temporary = new TemporaryStateDirectory();

        using var state = temporary.Open(year: year);

        Assert.Equal(sequence, state.RingSequence);
    }

    [Fact]
    public void Unused_sequence_numbers_are_released_on_clean_shutdown()
    {
        using var temporary = new TemporaryStateDirectory();
        using (var state = temporary.Open())
        {
            state.Request(5000, new RecordingReservationSink());
            state.ReleaseUnusedSequences(4008);
        }

        Assert.Equal(4008UL, temporary.GetRingSequenceAfterRestart());
    }

    [Fact]
    public void Starts_that_form_no_ring_consume_no_sequence_numbers()
    {
        using var temporary = new TemporaryStateDirectory();
        temporary.ReserveRingSequences(5000);

        for (var start = 0; start < 3; start++) Assert.Equal(5000UL, temporary.GetRingSequenceAfterRestart());
    }

    [Fact]
    public void Restart_continues_after_the_highest_reserved_sequence_number()
    {
        using var temporary = new TemporaryStateDirectory();
        temporary.ReserveRingSequences(1_000_000);

        using var state = temporary.Open();

        Assert.Equal(1_000_000UL, state.RingSequence);
        Assert.Null(state.LoadWarning);
    }

    [Fact]
    public void Lower_reservation_is_confirmed_without_lowering_the_stored_sequence()
    {
        using var temporary = new TemporaryStateDirectory();
        temporary.ReserveRingSequences(5000);

        temporary.ReserveRingSequences(4000);

        Assert.Equal(5000UL, temporary.GetRingSequenceAfterRestart());
    }

    [Fact]
    public void State_directory_and_files_are_accessible_only_to_the_owner()
    {
        using var temporary = new TemporaryStateDirectory();
        temporary.ReserveRingSequences(5000);

        var file = UnixFileMode.UserRead | UnixFileMode.UserWrite;
        Assert.Equal(file | UnixFileMode.UserExecute, File.GetUnixFileMode(temporary.Path));
        Assert.All(Directory.GetFiles(temporary.Path), path => Assert.Equal(file, File.GetUnixFileMode(path)));
        Assert.Equal(["lock", "ring.0", "ring.1"], Directory.GetFiles(temporary.Path).Select(Path.GetFileName).Order());
    }

    [Fact]
    public void Second_daemon_on_the_same_directory_is_rejected_with_the_owners_process_id()
    {
        using var temporary = new TemporaryStateDirectory();
        using var first = temporary.Open();

        var refused = Assert.Throws<StateDirectoryException>(() => temporary.Open());

        Assert.Equal(ExitCode.BadStateDirectory, refused.ExitCode);
        Assert.Contains(
            string.Create(CultureInfo.InvariantCulture, $"process {Environment.ProcessId}"), refused.Message, StringComparison.Ordinal);
        first.Dispose();
        using var second = temporary.Open();
    }

    [Fact]
    public void World_writable_state_directory_is_rejected()
    {
        using var temporary = new TemporaryStateDirectory();
        Directory.CreateDirectory(temporary.Path);
        File.SetUnixFileMode(
            temporary.Path, UnixFileMode.UserRead | UnixFileMode.UserWrite | UnixFileMode.UserExecute | UnixFileMode.OtherWrite);

        Assert.Equal(ExitCode.BadStateDirectory, Assert.Throws<StateDirectoryException>(() => temporary.Open()).ExitCode);
    }

    [Fact]
    public void A_symbolic_link_in_place_of_a_file_is_not_followed()
    {
        using var temporary = new TemporaryStateDirectory();
        temporary.ReserveRingSequences(5000);
        File.Move(temporary.GetFilePath("ring.0"), temporary.GetFilePath("elsewhere"));
        File.CreateSymbolicLink(temporary.GetFilePath("ring.0"), temporary.GetFilePath("elsewhere"));

        var refused = Assert.Throws<StateDirectoryException>(() => temporary.Open());

        Assert.Equal(ExitCode.InputOutput, refused.ExitCode);
        Assert.Contains("ring.0", refused.Message, StringComparison.Ordinal);
    }

    [Theory]
    [Trait("Depth", "daemons")]
    [InlineData("ring.0")]
    [InlineData("ring.1")]
    public void One_truncated_file_skips_the_safety_margin_and_never_reuses_a_sequence(string name) =>
        AssertRecoveryFromOneDamagedFile(name, intact => Enumerable.Range(0, intact.Length).Select(length => intact[..length]));

    [Theory]
    [Trait("Depth", "daemons")]
    [InlineData("ring.0")]
    [InlineData("ring.1")]
    public void One_file_with_a_flipped_bit_skips_the_safety_margin_and_never_reuses_a_sequence(string name) =>
        AssertRecoveryFromOneDamagedFile(
            name, intact => Enumerable.Range(0, intact.Length).Select(at => Flipped(intact, (at * 8) + (at % 8))));

    [Fact]
    public void Reservation_file_with_any_flipped_bit_is_rejected()
    {
        var intact = StateDirectory.ReservationFileFormat.Encode(1, new RingSequenceReservation(5000));

        Assert.True(StateDirectory.ReservationFileFormat.TryDecode(intact, out _, out _));
        Assert.All(Enumerable.Range(0, intact.Length * 8), bit =>
            Assert.False(StateDirectory.ReservationFileFormat.TryDecode(Flipped(intact, bit), out _, out _)));
    }

    [Theory]
    [InlineData("ring.0")]
    [InlineData("ring.1")]
    public void One_zeroed_or_oversized_file_skips_the_safety_margin_and_never_reuses_a_sequence(string name) =>
        AssertRecoveryFromOneDamagedFile(name, intact => [new byte[intact.Length], new byte[4096], [.. intact, 0]]);

    [Fact]
    public void Startup_fails_with_both_files_damaged_until_a_new_identity_is_accepted()
    {
        using var temporary = new TemporaryStateDirectory();
        temporary.ReserveRingSequences(5000);
        File.WriteAllBytes(temporary.GetFilePath("ring.0"), []);
        File.WriteAllBytes(temporary.GetFilePath("ring.1"), new byte[56]);

        var refused = Assert.Throws<StateDirectoryException>(() => temporary.Open());
        using var state = temporary.Open(acceptNewIdentity: true);

        Assert.Equal(ExitCode.BadStateDirectory, refused.ExitCode);
        Assert.Contains("--accept-new-identity", refused.Message, StringComparison.Ordinal);
        Assert.Equal(0UL, state.RingSequence);
        Assert.NotNull(state.LoadWarning);
        Assert.True(File.Exists(temporary.GetFilePath("ring.1.unreadable")));
    }

    [Fact]
    public void Startup_fails_with_one_file_damaged_and_the_other_missing()
    {
        using var temporary = new TemporaryStateDirectory();
        temporary.ReserveRingSequences(5000);
        File.WriteAllBytes(temporary.GetFilePath("ring.0"), []);
        File.Delete(temporary.GetFilePath("ring.1"));

        Assert.Equal(ExitCode.BadStateDirectory, Assert.Throws<StateDirectoryException>(() => temporary.Open()).ExitCode);
    }

    [Fact]
    public void Accepting_a_new_identity_has_no_effect_if_the_state_is_readable()
    {
        using var temporary = new TemporaryStateDirectory();
        temporary.ReserveRingSequences(5000);

        using var state = temporary.Open(acceptNewIdentity: true);

        Assert.Equal(5000UL, state.RingSequence);
    }

    [Fact]
    [Trait("Depth", "daemons")]
    public void A_write_torn_at_any_byte_of_either_file_leaves_the_old_or_the_new_number()
    {
        using var temporary = new TemporaryStateDirectory();
        temporary.ReserveRingSequences(5000);
        var old = (Zero: File.ReadAllBytes(temporary.GetFilePath("ring.0")), One: File.ReadAllBytes(temporary.GetFilePath("ring.1")));
        temporary.ReserveRingSequences(9_000_000);
        var next = (Zero: File.ReadAllBytes(temporary.GetFilePath("ring.0")), One: File.ReadAllBytes(temporary.GetFilePath("ring.1")));

        for (var torn = 0; torn <= next.One.Length; torn++)
        {
            // Simulate a crash during the first write, then during the second. After the first (not yet confirmed), at least the old number
            // must survive. After the second, the new number must.
            Assert.InRange(SequenceAfterCrash([.. next.One[..torn]], old.Zero), 5000UL, 9_000_000UL);
            Assert.InRange(SequenceAfterCrash(next.One, [.. next.Zero[..torn]]), 9_000_000UL, 9_000_000UL + SafetyMargin);
        }

        ulong SequenceAfterCrash(byte[] one, byte[] zero)
        {
            File.WriteAllBytes(temporary.GetFilePath("ring.0"), zero);
            File.WriteAllBytes(temporary.GetFilePath("ring.1"), one);
            return temporary.GetRingSequenceAfterRestart();
        }
    }

    [Fact]
    public void Partial_temporary_file_left_by_a_crash_is_ignored_and_removed()
    {
        using var temporary = new TemporaryStateDirectory();
        temporary.ReserveRingSequences(5000);
        File.WriteAllBytes(temporary.GetFilePath("ring.new"), [1, 2, 3]);

        Assert.Equal(5000UL, temporary.GetRingSequenceAfterRestart());
        Assert.False(File.Exists(temporary.GetFilePath("ring.new")));
    }

    [RootFact("mounts a file system")]
    [Trait("Depth", "daemons")]
    public void A_full_disk_fails_the_request_with_path_and_errno_and_keeps_the_old_number()
    {
        using var temporary = new TemporaryStateDirectory();
        Directory.CreateDirectory(temporary.Path);
        Run("mount", "-t", "tmpfs", "-o", "size=64k,mode=700", "tmpfs", temporary.Path);
        try
        {
            var sink = new RecordingReservationSink();
            using (var state = temporary.Open())
            {
                FillFileSystem(temporary.GetFilePath("filler"));
                state.Request(9000, sink);
            }

            File.Delete(temporary.GetFilePath("filler"));
            Assert.Null(sink.Reserved);
            Assert.Contains("No space left on device (errno 28)", sink.Failure, StringComparison.Ordinal);
            Assert.Contains(temporary.Path, sink.Failure, StringComparison.Ordinal);
            Assert.Equal(0UL, temporary.GetRingSequenceAfterRestart());
        }
        finally
        {
            Run("umount", temporary.Path);
        }
    }

    private static void AssertRecoveryFromOneDamagedFile(string name, Func<byte[], IEnumerable<byte[]>> damages)
    {
        using var temporary = new TemporaryStateDirectory();
        temporary.ReserveRingSequences(5000);
        var (zero, one) = (File.ReadAllBytes(temporary.GetFilePath("ring.0")), File.ReadAllBytes(temporary.GetFilePath("ring.1")));
        foreach (var damaged in damages(File.ReadAllBytes(temporary.GetFilePath(name))))
        {
            File.WriteAllBytes(temporary.GetFilePath("ring.0"), zero);
            File.WriteAllBytes(temporary.GetFilePath("ring.1"), one);
            File.WriteAllBytes(temporary.GetFilePath(name), damaged);

            using (var state = temporary.Open())
            {
                Assert.Equal(5000 + SafetyMargin, state.RingSequence);
                Assert.Contains(name, state.LoadWarning, StringComparison.Ordinal);
            }

            Assert.Equal(5000 + SafetyMargin, temporary.GetRingSequenceAfterRestart()); // the previous start repaired both files
        }
    }

    private static byte[] Flipped(byte[] intact, int bit)
    {
        var flipped = intact.ToArray();
        flipped[bit / 8] ^= (byte)(1 << bit % 8);
        return flipped;
    }

    private static void FillFileSystem(string path)
    {
        using var filler = new FileStream(path, FileMode.Create, FileAccess.Write, FileShare.None, bufferSize: 0);
        try
        {
            while (true) filler.Write(new byte[4096]);
        }
        catch (IOException)
        {
            // Expected: the file system is now full.
        }
    }

    private static void Run(string program, params string[] arguments)
    {
        using var process = Process.Start(program, arguments);
        process.WaitForExit();
        Assert.Equal(0, process.ExitCode);
    }
}
