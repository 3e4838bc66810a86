"""The layers of torch.nn and common functions, for the current PyTorch. Each group is one module.

An entry is an expression of x [N, 3, 4, 4], s [N, 6, 8], v [N, 48], c [N, 2, 2, 3, 4], the heads q, k, w [N, 4, 3, 4],
the tokens t [N, 6] and the padding p [N, 6]. With a constructor before it, `m` is that layer.
"""
import re

VIEWS = ["x = x * self.gain", "s, v, c = x.reshape(-1, 6, 8), x.flatten(1), x.reshape(-1, 2, 2, 3, 4)",
         "q = x.transpose(1, 2)", "k, w = q.flip(1).tanh(), q.roll(1, 3) * 0.5",
         "t = (s[:, :, 0].abs() * 4).long().clamp(max=9)",
         "p = torch.arange(6) >= 3 + (v[:, :1] > 0).long() * 2"]
ATTENTION = "F.scaled_dot_product_attention"
FUTURE = "torch.ones(6, 6, dtype=torch.bool).triu(1)"
ENCODER = "TransformerEncoderLayer(8, 2, 16, 0.0, batch_first=True"


def on(argument, *constructors):
    return [(constructor, f"m({argument})") for constructor in constructors]


GROUPS = {
    "attention": [
        f"{ATTENTION}(q, k, w)", f"{ATTENTION}(q, k, w, is_causal=True)", f"{ATTENTION}(q, k, w, scale=0.3)",
        f"{ATTENTION}(q[:, :, :2], k, w[..., :3], is_causal=True)", f"{ATTENTION}(s, s.tanh(), s.flip(1))",
        f"{ATTENTION}(q, k[:, :, :2], w[:, :, :2], is_causal=True)",
        f"{ATTENTION}(q, k[:, :2], w[:, :2], enable_gqa=True)", f"{ATTENTION}(q, k[:, :1], w[:, :1])",
        f"{ATTENTION}(q, k, w, attn_mask=q[..., :3])", f"{ATTENTION}(q, k, w, attn_mask=q[:, :1, :, :3] > 0)",
        f"{ATTENTION}(q, k, w, q[..., :3].detach().masked_fill(k[..., :3] > 0, float('-inf')))",
        f"{ATTENTION}(q, k, w).transpose(1, 2).view(-1, 3, 16)"],
    "attention_dropout": [
        f"{ATTENTION}(q, k, w, dropout_p=0.3 if self.training else 0.0)",
        ("TransformerEncoderLayer(8, 2, 16, 0.2, batch_first=True)", "m(s)")],
    "multihead": [
        ("MultiheadAttention(8, 2, batch_first=True)", "m(s, s, s, need_weights=False)[0]"),
        ("MultiheadAttention(8, 2, batch_first=True)", "m(s, s, s, key_padding_mask=p)[0]"),
        ("MultiheadAttention(8, 2, batch_first=True)", f"m(s, s, s, p, False, {FUTURE})[0]"),
        ("MultiheadAttention(8, 2, batch_first=True)", f"m(s, s, s, None, False, {FUTURE}, True, True)[0]"),
        ("MultiheadAttention(8, 4, kdim=4, vdim=4, add_bias_kv=True, add_zero_attn=True, batch_first=True)",
         "m(s, x[:, 0], x[:, 1], need_weights=False)[0]")],
    "transformers": [
        (ENCODER + ")", "m(s)"), (ENCODER + ", norm_first=True, activation='gelu')", f"m(s, {FUTURE})"),
        (ENCODER + ")", "m(s, src_key_padding_mask=p)"), (ENCODER + ")", f"m(s, {FUTURE}, p)"),
        (f"TransformerEncoder(nn.{ENCODER}), 2)", "m(s, src_key_padding_mask=p).masked_fill(p.unsqueeze(2), 0.0)"),
        ("TransformerDecoderLayer(8, 2, 16, 0.0, batch_first=True)", f"m(s, s.flip(1), {FUTURE})"),
        ("Transformer(8, 2, 1, 1, 16, 0.0, batch_first=True)",
         f"m(s, s.flip(1), tgt_mask={FUTURE}, tgt_is_causal=False)")],
    "norms": [
        *on("s", "RMSNorm(8)", "RMSNorm([6, 8], 0.1)", "RMSNorm(8, elementwise_affine=False)",
            "LayerNorm(8, bias=False)", "GroupNorm(2, 6)", "InstanceNorm1d(6)", "BatchNorm1d(6)"),
        *on("x", "BatchNorm2d(3)", "InstanceNorm2d(3, affine=True)", "LocalResponseNorm(2)"),
        *on("c", "BatchNorm3d(2)", "InstanceNorm3d(2)"), "F.rms_norm(s, [8])", "F.normalize(s, 1.0, 2)"],
    "upsampling": [
        *on("x", "Upsample(scale_factor=2)", "Upsample(scale_factor=1.5, mode='nearest-exact')",
            "Upsample((5, 7), mode='bilinear')", "Upsample(scale_factor=1.7, mode='bicubic', align_corners=True)",
            "Upsample(scale_factor=1.3, mode='bicubic')", "UpsamplingBilinear2d(5)", "UpsamplingNearest2d(6)",
            "PixelUnshuffle(2)"),
        *on("s", "Upsample(scale_factor=1.5, mode='linear')", "Upsample(11)"),
        *on("c", "Upsample(scale_factor=1.5, mode='trilinear')", "Upsample(3)"),
        "F.interpolate(x, size=(3, 2), mode='area')", "F.interpolate(x, (3, 2), mode='bilinear', antialias=True)",
        "F.interpolate(x, (3, 3), mode='bicubic', antialias=True)", "F.interpolate(x[..., :2], size=x.shape[2:])",
        "F.interpolate(x, scale_factor=1.6, mode='bilinear', recompute_scale_factor=True)",
        "F.interpolate(x, (3, 7), mode='lanczos', antialias=True)",
        "F.interpolate(x, scale_factor=(1.7, 0.7), mode='lanczos', antialias=True)",
        "F.pixel_shuffle(q, 2)", "F.grid_sample(x, q[..., :2].tanh(), align_corners=False)",
        "F.affine_grid(s[:, :2, :3], [x.size(0), 1, 3, 3], align_corners=False)"],
    "activations": [
        *on("s", "ELU()", "Hardshrink()", "Hardsigmoid()", "Hardtanh()", "Hardswish()", "LeakyReLU()", "LogSigmoid()",
            "PReLU(6)", "ReLU6()", "SELU()", "CELU(0.5)", "GELU()", "GELU('tanh')", "Sigmoid()", "SiLU()", "Mish()",
            "Softplus(2.0)", "Softshrink()", "Softsign()", "Tanhshrink()", "Threshold(0.1, 2.0)", "GLU()",
            "Softmin(1)", "Softmax(2)", "LogSoftmax(1)", "Softmax2d()", "Identity()")],
    "convolutions": [
        *on("s", "Conv1d(6, 4, 3, padding='same', padding_mode='circular')", "ConvTranspose1d(6, 2, 3, 2, 1, 1)"),
        *on("x", "Conv2d(3, 6, 2, groups=3, padding='same')", "Conv2d(3, 2, 3, 1, 1, padding_mode='replicate')",
            "ConvTranspose2d(3, 2, 2, 2)", "Unfold(2)"),
        *on("c", "Conv3d(2, 2, 2)", "ConvTranspose3d(2, 1, 2)"), ("Fold((4, 3), 2)", "m(s.transpose(1, 2))"),
        ("Bilinear(8, 8, 3)", "m(s, s.flip(1))"), "F.conv2d(x, self.gain.unsqueeze(0), padding=1)",
        "F.conv_transpose2d(x, self.gain.unsqueeze(1))", "F.linear(x, self.gain[0], self.gain[1, 0])"],
    "pools": [
        *on("s", "MaxPool1d(2)", "AvgPool1d(3, 2, 1)", "LPPool1d(2.0, 2)", "AdaptiveMaxPool1d(3)",
            "AdaptiveAvgPool1d(3)"),
        *on("x", "MaxPool2d(3, 2, ceil_mode=True)", "AvgPool2d(3, 2, 1, True)", "AvgPool2d(2, divisor_override=3)",
            "LPPool2d(2.0, 2)", "AdaptiveMaxPool2d(3)", "AdaptiveAvgPool2d((3, 1))"),
        *on("c", "MaxPool3d(2)", "AvgPool3d(2)", "LPPool3d(2.0, 2)", "AdaptiveMaxPool3d(2)", "AdaptiveAvgPool3d(2)")],
    "paddings": [
        *on("s", "ReflectionPad1d(2)", "ReplicationPad1d(1)", "ZeroPad1d(1)", "CircularPad1d(2)",
            "ConstantPad1d(1, 0.5)", "Unflatten(2, (2, 4))"),
        *on("x", "ReflectionPad2d(1)", "ReplicationPad2d(1)", "ZeroPad2d((1, 0, -1, 2))", "CircularPad2d(1)"),
        *on("c", "ReflectionPad3d(1)", "ReplicationPad3d(1)", "ZeroPad3d(1)", "CircularPad3d(1)"),
        "nn.utils.rnn.pad_sequence([v.t(), v.t()[:5]], True, 0.5).permute(2, 0, 1)",
        "nn.utils.rnn.pad_sequence([v.t(), v.t()[:5]], False, 0.5, 'left').permute(2, 0, 1)"],
    "recurrent": [
        *[(f"{kind}, batch_first=True)", "m(s)[0]") for kind in (
            "LSTM(8, 5, 2", "LSTM(8, 5, proj_size=3", "GRU(8, 5, bidirectional=True", "RNN(8, 5, nonlinearity='relu'")],
        ("LSTMCell(48, 5)", "m(v)[1]"), *on("v", "GRUCell(48, 5)", "RNNCell(48, 5)")],
    "packed": [
        ("GRU(8, 5, batch_first=True)", "nn.utils.rnn.pad_packed_sequence(m(nn.utils.rnn.pack_padded_sequence("
         "s, (~p).sum(1), True, False))[0], True, 0.0, 6)[0]")],
    "embeddings": [
        *on("t", "Embedding(10, 3)", "Embedding(10, 3, padding_idx=1)", "Embedding(10, 3, sparse=True)",
            "EmbeddingBag(10, 3)", "EmbeddingBag(10, 3, mode='max')", "EmbeddingBag(10, 3, mode='sum', sparse=True)"),
        "F.one_hot(t, 10) * s[..., :1]", "s.gather(1, t.clamp(max=5).unsqueeze(2))"],
    "distances": [
        ("CosineSimilarity(2)", "m(s, s.flip(1))"), ("PairwiseDistance()", "m(v, v.flip(1))"), "torch.cdist(s, s + 1)",
        "torch.linalg.vector_norm(s, dim=2)", "s.norm(2, 1)", "F.mse_loss(s, s.flip(1), reduction='none')",
        "F.l1_loss(s, s.flip(1), reduction='none')", "F.smooth_l1_loss(s, s.flip(1), reduction='none')",
        "F.huber_loss(s, s.flip(1), reduction='none')", "F.cross_entropy(s.transpose(1, 2), t % 8, reduction='none')",
        "F.nll_loss(s.transpose(1, 2), t % 8, reduction='none')",
        "F.binary_cross_entropy_with_logits(s, s.detach().sigmoid().flip(1), reduction='none')",
        "F.kl_div(s.log_softmax(2), s.flip(1).softmax(2), reduction='none')"],
    "reductions": [
        "s.var(2)", "s.var(1, unbiased=False, keepdim=True)", "s.var(dim=[1, 2], correction=0)",
        "s.std(2, keepdim=True)", "s.var(2, correction=0.5)", "s.std([1], correction=1.5, keepdim=True)",
        "torch.var_mean(s, 2, correction=0.5)[0]", "torch.std_mean(s, 1, correction=0.5)[1]",
        "s * s.var(correction=0)", "s * (s > -1.5).all(dim=[1, 2], keepdim=True)", "v * (s > 2).any([2, -2])[:, None]",
        "s.amax([1, 2])", "s.logsumexp(2)", "s.cumsum(1)", "s.tanh().prod(2)", "s.topk(2)[0]", "s.sort(1)[0]",
        "s.median(2)[0]", "torch._safe_softmax(s.masked_fill(s < 1, float('-inf')), 2)"],
    "shapes": [
        "x[:, :1, :, :1].squeeze([1, -1])", "x[:, :1].clone().squeeze_([1, 2])", "s.unflatten(2, [2, 4]).movedim(1, 3)",
        "s.repeat_interleave(2, 1)", "s.tile([1, 2])", "s.unfold(2, 3, 2)", "torch.stack(s.unbind(1), 2)",
        "s.split([2, 4], 1)[1]", "s.mT @ s", "torch.einsum('nij,nkj->nik', s, s)", "x.tril() + x.triu(1)",
        "x.diagonal(0, 2, 3)", "s.index_select(1, torch.arange(3))", "s[:, torch.arange(3) * 2]",
        "torch.where(s > 0, s, 0.5)", "s * torch.linspace(0, s.size(2) - 1, 8)", "s * s.itemsize / s.element_size()",
        "torch.baddbmm(s[..., :6], s, s.mT, alpha=0.2)", "s[:, :1].expand(-1, 3, -1)",
        "s.scatter_add(2, t.unsqueeze(2) % 8, s[..., :1])"],
    "spectra": [
        "torch.stft(v, 16, window=torch.hann_window(16, dtype=v.dtype), return_complex=True).abs()",
        "torch.view_as_real(torch.stft(v, 8, 8, center=False, return_complex=True))",
        "torch.fft.irfft(torch.fft.rfft(s) * 0.5)", "torch.fft.fft2(x).real * 0.2", "torch.special.erf(s)",
        "torch.view_as_real(torch.view_as_complex(v.reshape(-1, 24, 2)) * torch.polar(v[:, :24].abs(), v[:, 24:]))"],
}
NAMES = [f"{group}:{form}" for group in GROUPS for form in ("scripted", "traced")]


def module_of(name):
    """For GROUP:FORM, or GROUP:FORM:INDEX with one entry: the form, lines of the constructor, and of forward()."""
    group, form, *index = name.split(":")
    made, called = ["self.gain = nn.Parameter(torch.rand(3, 4, 4) + 0.5)"], [*VIEWS, "parts = [v[:, :2]]"]
    for i, entry in enumerate([GROUPS[group][int(index[0])]] if index else GROUPS[group]):
        constructor, expression = ("", entry) if isinstance(entry, str) else entry
        if constructor:
            made.append(f"self.layer{i} = nn.{constructor}")
        expression = re.sub(r"\bm\(", f"self.layer{i}(", expression)
        called.append(f"parts.append(({expression}).reshape(x.size(0), -1))")
    return form, made, [*called, "x = torch.cat(parts, 1)"]
