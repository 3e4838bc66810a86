#pragma once

namespace gossamer::pickle_format {

// Opcodes of pickle protocols 2 to 5 (Python's pickletools.py describes each).
using Opcode = unsigned char;
inline constexpr Opcode kProto = 0x80;
inline constexpr Opcode kStop = '.';
inline constexpr Opcode kMark = '(';
inline constexpr Opcode kNone = 'N';
inline constexpr Opcode kNewTrue = 0x88;
inline constexpr Opcode kNewFalse = 0x89;
inline constexpr Opcode kBinInt = 'J';
inline constexpr Opcode kBinInt1 = 'K';
inline constexpr Opcode kBinInt2 = 'M';
inline constexpr Opcode kLong1 = 0x8a;
inline constexpr Opcode kBinUnicode = 'X';
inline constexpr Opcode kGlobal = 'c';
inline constexpr Opcode kReduce = 'R';
inline constexpr Opcode kBuild = 'b';
inline constexpr Opcode kEmptyDict = '}';
inline constexpr Opcode kEmptyTuple = ')';
inline constexpr Opcode kTuple = 't';
inline constexpr Opcode kTuple1 = 0x85;
inline constexpr Opcode kTuple2 = 0x86;
inline constexpr Opcode kTuple3 = 0x87;
inline constexpr Opcode kSetItem = 's';
inline constexpr Opcode kSetItems = 'u';
inline constexpr Opcode kBinPut = 'q';
inline constexpr Opcode kLongBinPut = 'r';
inline constexpr Opcode kBinGet = 'h';
inline constexpr Opcode kLongBinGet = 'j';
inline constexpr Opcode kBinPersistentId = 'Q';
inline constexpr Opcode kBinFloat = 'G';
inline constexpr Opcode kEmptyList = ']';
inline constexpr Opcode kAppend = 'a';
inline constexpr Opcode kAppends = 'e';
inline constexpr Opcode kNewObject = 0x81;
inline constexpr Opcode kBinBytes = 'B';
inline constexpr Opcode kShortBinBytes = 'C';
inline constexpr Opcode kShortBinUnicode = 0x8c;
inline constexpr Opcode kEmptySet = 0x8f;
inline constexpr Opcode kAddItems = 0x90;
inline constexpr Opcode kFrozenSet = 0x91;
inline constexpr Opcode kStackGlobal = 0x93;
inline constexpr Opcode kMemoize = 0x94;
inline constexpr Opcode kFrame = 0x95;
inline constexpr Opcode kByteArray8 = 0x96;

inline constexpr const char* kRebuildTensor = "torch._utils _rebuild_tensor_v2";
inline constexpr const char* kRebuildParameter = "torch._utils _rebuild_parameter";
inline constexpr const char* kOrderedDict = "collections OrderedDict";

}  // namespace gossamer::pickle_format
