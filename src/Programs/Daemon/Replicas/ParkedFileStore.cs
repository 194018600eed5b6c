using System.Collections.Concurrent;
using System.Security.Cryptography;
using Google.Protobuf;
using Grpc.Core;
using Membership.Client.Replicas;
using Membership.Daemon.State;
using Membership.Grpc.Errors;
using Membership.Linux;

namespace Membership.Daemon.Replicas;

/// <summary>This node's parked copies, in the folder <c>parked</c> of its state directory. Thread-safe.</summary>
/// <param name="warn">Called with the cause if a file is damaged, or cannot be read or deleted.</param>
internal sealed class ParkedFileStore(string stateDirectory, Action<string> warn)
{
    /// <summary>Stays off the large object heap, and is as large as the chunks that replicas send each other through the ring.</summary>
    private const int ChunkBytes = 60 * 1024;
    private const int FilesMax = 256;
    private const long TotalBytesMax = 1L << 30;

    /// <summary>A larger backlog of the disk would delay the daemon's other writes.</summary>
    private const long FlushBytes = 4 << 20;

    /// <summary>The disk space that must stay free after a copy larger than <see cref="FlushBytes"/>.</summary>
    private const long FreeBytesMin = 256 << 20;
    private const string TemporarySuffix = ".new";

    private readonly string _folder = Path.Combine(stateDirectory, "parked");
    private readonly ConcurrentDictionary<ReplicaId, ParkedFile> _files = [];
    private readonly ConcurrentDictionary<ReplicaId, (string State, long Size)> _writing = [];

    public IEnumerable<ParkedFile> Files => _files.Values;

    /// <summary>The copies that are being written.</summary>
    public IEnumerable<(string State, ReplicaId Replica)> Pending => _writing.Select(static each => (each.Value.State, each.Key));

    public ParkedFile? Find(ReplicaId replica) => _files.GetValueOrDefault(replica);

    /// <summary>Finds the files of an earlier run, and deletes those that it did not complete or that are damaged.</summary>
    public ParkedFileStore Open()
    {
        string[] paths = [];
        Attempt(_folder, () => paths = Directory.Exists(_folder) ? Directory.GetFiles(_folder) : []);
        foreach (var path in paths) Attempt(path, () => Adopt(path));
        return this;
    }

    /// <summary>Stores a copy, and returns once it is durable. An earlier file of the replica stays until then.</summary>
    /// <param name="readNext">Returns the next part of the copy. An empty one is the last.</param>
    /// <exception cref="RpcException">There is no room, or the same copy is already being written.</exception>
    public async Task<ParkedFile> StoreAsync(string state, ReplicaId replica, Func<Task<ByteString>> readNext, ParkedTime parkedAt)
    {
        if (!_writing.TryAdd(replica, (state, 0)))
            throw new RpcException(new Status(StatusCode.Unavailable, "an earlier attempt to park this copy has not ended."));
        var target = new AtomicFile(GetPath(replica), Durability.PowerLoss) { TemporaryPath = GetPath(replica) + TemporarySuffix };
        try
        {
            var (size, sha256) = await WriteAsync(target.TemporaryPath, state, replica, await readNext(), readNext);
            var file = new ParkedFile(state, replica, size, sha256, parkedAt);
            File.AppendAllBytes(target.TemporaryPath, file.EncodeTrailer());
            target.Install();
            return _files[replica] = file;
        }
        catch (Exception failure) when (failure is IOException or UnauthorizedAccessException)
        {
            throw CreateRefusal(failure.Message);
        }
        finally
        {
            if (File.Exists(target.TemporaryPath)) Attempt(target.TemporaryPath, () => File.Delete(target.TemporaryPath));
            _writing.TryRemove(replica, out _);
        }
    }

    /// <summary>Returns a part of a copy, which is empty at its end, or null if there is no intact file with that hash.</summary>
    /// <remarks>The first part is returned only after the whole file was verified. A file that fails is deleted.</remarks>
    public ByteString? ReadChunk(ReplicaId replica, ByteString sha256, long offset)
    {
        if (Find(replica) is not { } file || file.Sha256 != sha256 || offset < 0 || offset > file.Size) return null;
        try
        {
            using var source = new FileStream(GetPath(replica), FileMode.Open, FileAccess.Read, FileShare.ReadWrite, bufferSize: 0);
            if (offset == 0) Verify(source, file);
            var chunk = new byte[Math.Min(ChunkBytes, file.Size - offset)];
            source.Position = offset;
            source.ReadExactly(chunk);
            return UnsafeByteOperations.UnsafeWrap(chunk);
        }
        catch (Exception failure) when (failure is IOException or UnauthorizedAccessException or InvalidDataException)
        {
            // The file may have been replaced or deleted meanwhile.
            if (_writing.ContainsKey(replica) || !_files.TryRemove(KeyValuePair.Create(replica, file))) return null;
            warn($"{GetPath(replica)} is given up: {failure.Message}");
            if (failure is InvalidDataException or EndOfStreamException) Delete(replica);
            return null;
        }
    }

    public void Delete(ReplicaId replica)
    {
        _files.TryRemove(replica, out _);
        Attempt(GetPath(replica), () => File.Delete(GetPath(replica)));
    }

    private static RpcException CreateRefusal(string cause) =>
        RichError.Of(StatusCode.ResourceExhausted, "PARKING_FULL", $"this node cannot store the copy: {cause}").ToException();

    private static void Verify(FileStream source, ParkedFile file)
    {
        using var hash = IncrementalHash.CreateHash(HashAlgorithmName.SHA256);
        var buffer = new byte[ChunkBytes];
        for (var left = file.Size; left > 0; left -= ChunkBytes)
        {
            var chunk = buffer.AsSpan(0, (int)Math.Min(ChunkBytes, left));
            source.ReadExactly(chunk);
            hash.AppendData(chunk);
        }
        if (!file.Sha256.Span.SequenceEqual(hash.GetHashAndReset())) throw new InvalidDataException("its content is damaged");
    }

    private async Task<(long Size, ByteString Sha256)> WriteAsync(
        string path, string state, ReplicaId replica, ByteString first, Func<Task<ByteString>> readNext)
    {
        if (_files.Count + _writing.Count > FilesMax) throw CreateRefusal($"it already keeps {FilesMax} copies.");
        if (!Directory.Exists(_folder))
        {
            Directory.CreateDirectory(_folder, AtomicFile.OwnerOnly | UnixFileMode.UserExecute);
            AtomicFile.FlushParentDirectory(_folder);
        }
        var options = new FileStreamOptions { Mode = FileMode.Create, Access = FileAccess.Write, UnixCreateMode = AtomicFile.OwnerOnly };
        using var target = new FileStream(path, options);
        using var hash = IncrementalHash.CreateHash(HashAlgorithmName.SHA256);
        var flushed = 0L;
        for (var chunk = first; !chunk.IsEmpty; chunk = await readNext())
        {
            target.Write(chunk.Span);
            hash.AppendData(chunk.Span);
            if (target.Position - flushed < FlushBytes) continue;
            target.Flush(flushToDisk: true);
            _writing[replica] = (state, flushed = target.Position);
            ThrowIfFull(replica);
        }
        return (target.Position, ByteString.CopyFrom(hash.GetHashAndReset()));
    }

    private void ThrowIfFull(ReplicaId replaced)
    {
        var stored = _files.Values.Where(file => file.Replica != replaced).Sum(static file => file.Size);
        if (stored + _writing.Values.Sum(static each => each.Size) > TotalBytesMax)
            throw CreateRefusal($"all its copies together may have {TotalBytesMax >> 20} MiB. See mbr state list.");
        if (DiskSpace.GetFreeBytes(_folder) < FreeBytesMin) throw CreateRefusal($"{FreeBytesMin >> 20} MiB must stay free in {_folder}.");
    }

    private void Adopt(string path)
    {
        try
        {
            var file = ParkedFile.Read(path);
            if (path == GetPath(file.Replica)) _files[file.Replica] = file;
            else File.Delete(path);
        }
        catch (InvalidDataException damage)
        {
            if (!path.EndsWith(TemporarySuffix, StringComparison.Ordinal)) warn($"{path} is given up: {damage.Message}");
            File.Delete(path);
        }
    }

    private void Attempt(string path, Action change)
    {
        try
        {
            change();
        }
        catch (Exception failure) when (failure is IOException or UnauthorizedAccessException)
        {
            warn($"{path}: {failure.Message}");
        }
    }

    private string GetPath(ReplicaId replica) => Path.Combine(_folder, replica.ToString());
}
