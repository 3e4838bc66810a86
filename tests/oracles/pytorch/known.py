"""Modules that every run of the oracle checks: the form, lines of the constructor, and lines of forward()."""
SHAPE = (3, 4, 4)
CONVOLUTION = "self.conv = nn.Conv2d(3, 32, 1)"
NORM = "self.norm = nn.BatchNorm2d(32)"
SQUARE = "self.first, self.second = nn.Linear(4, 4), nn.Linear(4, 4)"
TWO_LAYERS = "x = self.second(self.first(x).tanh())"

NOT_EXPORTED = ["counting_norm", "sparse_buffer", "packed:scripted"]  # torch.export fails on these
KNOWN = {
    "gelu_before_norm": ("scripted", [CONVOLUTION, NORM], ["x = self.norm(F.gelu(self.conv(x)))"]),
    "gelu_between_convolutions": ("traced", [CONVOLUTION, "self.next = nn.Conv2d(32, 32, 3, padding=1)"],
                                  ["x = self.next(F.gelu(self.conv(x)))"]),
    "gelu_before_permute": ("scripted", [SQUARE], ["x = self.second(F.gelu(self.first(x)).permute(0, 1, 3, 2)"
                                                   ".contiguous())"]),
    "narrow_shortcut": ("traced", ["self.conv, self.next = nn.Conv2d(3, 3, 1), nn.Conv2d(3, 2, 1, 2)"],
                        ["x = self.next(self.conv(x.repeat(1, 1, 4, 4)))"]),
    "grey_shortcut": ("scripted", ["self.conv, self.next = nn.Conv2d(3, 1, 1), nn.Conv2d(1, 2, 1, 2, 'valid')"],
                      ["x = self.next(self.conv(x.repeat(1, 1, 4, 4)))"]),
    "traced_norms": ("traced", [CONVOLUTION, NORM, "self.each = nn.InstanceNorm2d(32, track_running_stats=True)"],
                     ["x = self.norm(self.conv(x))", "x = x + self.each(x)"]),
    "frozen_norm": ("scripted", [CONVOLUTION, NORM, "self.norm.requires_grad_(False).eval()"],
                    ["x = self.norm(self.conv(x))"]),
    "counting_norm": ("scripted", ["self.norm = nn.BatchNorm2d(3, momentum=None)"], ["x = self.norm(x)"]),
    "relu_without_gradient": ("scripted", [CONVOLUTION, NORM],
                              ["x = self.norm(self.conv(x))", "with torch.no_grad():", "    x = torch.relu(x)"]),
    "pool_without_gradient": ("scripted", ["self.conv = nn.Conv2d(3, 4, 5, padding=2)"],
                              ["x = self.conv(x)", "with torch.no_grad():", "    x = F.max_pool2d(torch.relu(x), 2)"]),
    "assigned_buffer": ("scripted", [SQUARE, "self.register_buffer('gain', torch.ones(4))"],
                        ["x = self.first(x) * self.gain", "if self.training:",
                         "    self.gain = self.gain + x.detach().abs().mean([0, 1, 2])"]),
    "writes_to_input": ("scripted", ["self.shift = nn.Parameter(torch.rand(4))"], ["x += self.shift"]),
    "hooks": ("scripted", ["self.register_forward_pre_hook(doubled)", "self.register_forward_hook(softened)",
                           CONVOLUTION], ["x = self.conv(x)"]),
    "transposed_weight": ("scripted", [SQUARE, "self.first.weight = nn.Parameter(self.second.weight.t())"],
                          [TWO_LAYERS]),
    "weight_inside_another": ("traced", [SQUARE, "self.second.bias = nn.Parameter(self.first.weight[:, 2])"],
                              [TWO_LAYERS]),
    "columns_of_one_matrix": ("scripted", [SQUARE, "self.first.weight, self.second.weight = map(nn.Parameter, "
                                           "torch.rand(4, 8).chunk(2, 1))"], [TWO_LAYERS]),
    "tied_recurrent_weight": ("scripted", [SQUARE, "self.rnn = nn.RNN(4, 4, batch_first=True)",
                                           "self.rnn.weight_hh_l0 = nn.Parameter(self.first.weight.t())"],
                              ["x = self.rnn(self.first(x).flatten(1, 2))[0]"]),
    "attention": ("scripted", ["self.block = nn.TransformerEncoderLayer(16, 2, 8, 0.0, 'gelu', batch_first=True)"],
                  ["x = self.block(x.flatten(2))"]),
    "infinite_mask": ("scripted", [SQUARE, "self.register_buffer('mask', torch.full([4, 4], -torch.inf).triu(1))"],
                      ["x = self.second((self.first(x) + self.mask).softmax(3))"]),
    "sparse_embedding": ("scripted", ["self.table = nn.Embedding(4, 2, sparse=True)"],
                         ["x = self.table(x.abs().long().clamp(max=3))"]),
    "short_floats": ("traced", [SQUARE, "self.first.bfloat16().requires_grad_(False)",
                                "self.register_buffer('gain', torch.rand(4).half())"],
                     ["x = self.second(x @ self.first.weight.to(x.dtype) * self.gain)"]),
    "sparse_buffer": ("scripted", [SQUARE, "self.register_buffer('links', torch.rand(4, 4).triu().to_sparse())"],
                      ["x = self.first(x) @ self.links.to_dense()"]),
    "frozen_norm_before_lstm": ("scripted", [CONVOLUTION, NORM + ".requires_grad_(False).eval()",
                                             "self.rnn = nn.LSTM(32, 5, 2, batch_first=True, bidirectional=True)"],
                                ["x = self.norm(F.softplus(self.conv(x)))",
                                 "x = self.rnn(x.flatten(2).transpose(1, 2))[0]"]),
    "recurrent_dropout": ("scripted", ["self.rnn = nn.GRU(16, 5, 2, batch_first=True, dropout=0.3)"],
                          ["x = self.rnn(x.flatten(2))[0]"]),
    "traced_dropout": ("traced", ["self.rnn = nn.LSTM(16, 5, 2, batch_first=True, dropout=0.3)"],
                       ["x = self.rnn(F.dropout2d(x, 0.3, self.training).flatten(2))[0]"]),
}
