using System.Buffers.Binary;
using System.Net.Sockets;

namespace Membership.Keeper.Addresses;

/// <summary>A filter condition that requires one byte of an Ethernet frame to have a given value.</summary>
/// <param name="Offset">The byte's offset from the start of the frame.</param>
/// <param name="IsExcluded">True if the byte must have any other value instead.</param>
internal readonly record struct FrameField(int Offset, byte Value, bool IsExcluded = false);

/// <summary>A raw packet socket that sends and receives whole Ethernet frames on one interface.</summary>
internal sealed class FrameSocket : IDisposable
{
    private const int SocketLevel = 1;
    private const int AttachFilter = 26;
    private const int ForceSendBuffer = 32;
    private const int ForceReceiveBuffer = 33;
    private const int PacketLevel = 263;
    private const int PacketStatistics = 6;

    /// <summary>
    /// The socket buffer size. It must absorb announcements for hundreds of addresses at once, and the replies if another host also has
    /// them.
    /// </summary>
    private const int BufferBytes = 4 << 20;

    /// <summary>
    /// The maximum number of values in the socket filter. The kernel allows 20 KiB for a socket's old and new filter together.
    /// </summary>
    public const int FilterValuesMax = 100;

    // Classic BPF opcodes.
    private const ushort BpfLoadByte = 0x30;
    private const ushort BpfLoadWord = 0x20;
    private const ushort BpfJumpIfEqual = 0x15;
    private const ushort BpfReturn = 0x06;
    private const uint AcceptWholeFrame = 0xFFFF;
    private const int InstructionBytes = 8;

    private readonly int _interfaceIndex;
    private readonly int _wordOffset;
    private readonly FrameField[] _requiredFields;
    private readonly Socket _socket = new(AddressFamily.Packet, SocketType.Raw, 0) { Blocking = false };
    private readonly byte[] _peekBuffer = new byte[1];

    /// <summary>Opens the socket. It receives nothing until <see cref="SetFilter"/> sets a filter.</summary>
    /// <param name="interfaceIndex">The interface index.</param>
    /// <param name="protocol">The EtherType of the frames to receive.</param>
    /// <param name="wordOffset">The offset of the 32-bit value that the filter compares.</param>
    /// <param name="fields">
    /// Further conditions that a frame must meet. The kernel drops all other frames before they reach this process.
    /// </param>
    /// <exception cref="SocketException">The interface no longer exists, or permission is denied.</exception>
    public FrameSocket(int interfaceIndex, ushort protocol, int wordOffset, params FrameField[] fields)
    {
        (_interfaceIndex, _wordOffset, _requiredFields) = (interfaceIndex, wordOffset, fields);
        foreach (var buffer in new[] { ForceSendBuffer, ForceReceiveBuffer })
            _socket.SetRawSocketOption(SocketLevel, buffer, BitConverter.GetBytes(BufferBytes));
        SetFilter([]);   // Attach the filter before binding, so that no unfiltered frame is queued.
        _socket.Bind(new PacketSocketEndPoint(protocol, interfaceIndex));
    }

    /// <summary>
    /// Sets the filter to accept frames that contain one of these 32-bit values. With too many values, it accepts any value.
    /// </summary>
    /// <exception cref="SocketException">The kernel has no memory for the filter.</exception>
    public unsafe void SetFilter(IReadOnlyCollection<uint> words)
    {
        var program = new List<byte>();
        foreach (var (offset, value, isExcluded) in _requiredFields)
        {
            AppendInstruction(program, BpfLoadByte, (uint)offset);
            AppendJumpIfEqual(program, value, skippedIfEqual: (byte)(isExcluded ? 0 : 1), skippedElse: (byte)(isExcluded ? 1 : 0));
            AppendInstruction(program, BpfReturn, 0);
        }

        if (words.Count <= FilterValuesMax)
        {
            AppendInstruction(program, BpfLoadWord, (uint)_wordOffset);
            foreach (var word in words)
            {
                AppendJumpIfEqual(program, word, skippedIfEqual: 0, skippedElse: 1);
                AppendInstruction(program, BpfReturn, AcceptWholeFrame);
            }
        }

        AppendInstruction(program, BpfReturn, words.Count <= FilterValuesMax ? 0 : AcceptWholeFrame);
        fixed (byte* instructions = program.ToArray())
        {
            Span<byte> description = stackalloc byte[2 * sizeof(nint)];   // struct sock_fprog: instruction count and pointer.
            description.Clear();
            BinaryPrimitives.WriteUInt16LittleEndian(description, (ushort)(program.Count / InstructionBytes));
            BinaryPrimitives.WriteInt64LittleEndian(description[sizeof(nint)..], (nint)instructions);
            _socket.SetRawSocketOption(SocketLevel, AttachFilter, description);
        }
    }

    public void Send(ReadOnlySpan<byte> frame) => _socket.SendTo(frame, new PacketSocketEndPoint(0, _interfaceIndex));

    /// <summary>Receives a queued frame without blocking. Returns false if there is none.</summary>
    public bool TryReceive(byte[] frame, out int length)
    {
        while (true)
        {
            length = _socket.Receive(frame, SocketFlags.None, out var error);
            if (error is SocketError.WouldBlock) return false;
            if (error is SocketError.Success) return true;
            if (error is not SocketError.NetworkDown) throw new SocketException((int)error);
        }
    }

    /// <summary>Returns the number of frames that the kernel has dropped since the last call, because the buffer was full.</summary>
    public uint TakeOverflowCount()
    {
        Span<byte> statistics = stackalloc byte[2 * sizeof(uint)];
        _socket.GetRawSocketOption(PacketLevel, PacketStatistics, statistics);
        return BitConverter.ToUInt32(statistics[sizeof(uint)..]);
    }

    /// <summary>Completes when a frame may be available.</summary>
    public async Task WaitForFrameAsync()
    {
        try
        {
            await _socket.ReceiveAsync(_peekBuffer, SocketFlags.Peek);
        }
        catch (SocketException e) when (e.SocketErrorCode is SocketError.NetworkDown)
        {
            // Reported once each time the interface goes down. The socket works again when the interface comes back up.
        }
    }

    public void Dispose() => _socket.Dispose();

    private static void AppendInstruction(List<byte> program, ushort code, uint operand) => AppendInstruction(program, code, 0, 0, operand);

    /// <summary>Appends a conditional jump that depends on whether the last loaded value equals the given one.</summary>
    private static void AppendJumpIfEqual(List<byte> program, uint value, byte skippedIfEqual, byte skippedElse) =>
        AppendInstruction(program, BpfJumpIfEqual, skippedIfEqual, skippedElse, value);

    private static void AppendInstruction(List<byte> program, ushort code, byte jumpIfTrue, byte jumpIfFalse, uint operand)
    {
        Span<byte> instruction = stackalloc byte[InstructionBytes];
        BinaryPrimitives.WriteUInt16LittleEndian(instruction, code);
        (instruction[2], instruction[3]) = (jumpIfTrue, jumpIfFalse);
        BinaryPrimitives.WriteUInt32LittleEndian(instruction[4..], operand);
        program.AddRange(instruction);
    }
}
